import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo, Server, Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { onTestFinished } from 'vitest'

/** Listens on a free loopback port until the test ends. */
export async function listen(server: Server) {
  const sockets: Socket[] = []
  server.on('connection', (socket) => sockets.push(socket.on('error', () => undefined)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return { port: (server.address() as AddressInfo).port, sockets }
}

/** Starts an HTTP server that records its requests. The path of its URL stands for a secret. */
export async function startWebhookServer(respond: (response: ServerResponse) => void = (response) => response.end()) {
  const requests: { readonly headers: Record<string, string>; readonly body: string }[] = []
  const server = createServer(async (request, response) => {
    requests.push({ headers: request.headers as Record<string, string>, body: await text(request) })
    respond(response)
  })
  const { port, sockets } = await listen(server)
  return { url: `http://127.0.0.1:${port}/hooks/secret-path`, port, sockets, requests }
}
