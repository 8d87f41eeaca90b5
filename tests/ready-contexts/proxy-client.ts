import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { until } from '../until.ts'

/* Runs next to squid in a network namespace: serves the backends, and prints the status of each kind of request. */

async function statusOf(request: string, localAddress = '10.9.0.2'): Promise<number> {
  const socket = connect({ host: '10.9.0.1', port: 3128, localAddress })
  try {
    socket.write(`${request} HTTP/1.0\r\nContent-Length: 0\r\n\r\n`)
    const [response] = await once(socket, 'data')
    return Number(String(response).split(' ')[1])
  } finally {
    socket.destroy()
  }
}

for (const port of [22, 80])
  createServer((_request, response) => response.end())
    .listen(port)
    .unref()
let downloads = 0
createServer(async (_request, response) => {
  downloads += 1
  await systemClock.sleep(150)
  response.setHeader('cache-control', 'max-age=60').end('data')
})
  .listen(8000)
  .unref()
const allowed = await until('squid to respond', () => statusOf('GET http://10.9.0.1/').catch(() => undefined))
await Promise.all(Array.from({ length: 20 }, () => statusOf('GET http://10.9.0.1:8000/object')))
process.stdout.write(
  JSON.stringify({
    allowed,
    downloads,
    stranger: await statusOf('GET http://10.9.0.1/', '198.51.100.7'),
    port: await statusOf('GET http://10.9.0.1:22/'),
    tunnel: await statusOf('CONNECT 10.9.0.1:80'),
    post: await statusOf('POST http://10.9.0.1/'),
    host: await statusOf('GET http://10.9.0.2/', '127.0.0.1'),
  }),
)
