import { systemClock } from '@muster/runtime/time/clock.ts'
import Fastify from 'fastify'

// A Fastify server with two empty routes, as a baseline for the coordinator's framework. Prints its address.
const app = Fastify()
app.get('/livez', () => ({ status: 'ok' }))
app.post<{ Body: { readonly waitMs: number } }>('/wait', async (request) => {
  await systemClock.sleep(request.body.waitMs)
  return { orders: [], keyrings: [] }
})
process.stdout.write(`${await app.listen({ host: '127.0.0.1', port: 0 })}\n`)
