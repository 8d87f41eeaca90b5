import { systemClock } from '@muster/runtime/time/clock.ts'
import Fastify from 'fastify'

// A Fastify with two routes that do nothing: what the coordinator's framework alone costs. Prints its address.
const app = Fastify()
app.get('/livez', () => ({ status: 'ok' }))
app.post<{ Body: { readonly waitMs: number } }>('/wait', async (request) => {
  await systemClock.sleep(request.body.waitMs)
  return { orders: [], keyrings: [] }
})
process.stdout.write(`${await app.listen({ host: '127.0.0.1', port: 0 })}\n`)
