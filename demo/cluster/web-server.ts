import { createServer } from 'node:http'

/** The demo cluster's data server. `web-server.ts ADDRESS PORT NAME` responds to every request with NAME. */
const [address, port, name] = process.argv.slice(2)

const server = createServer((_, response) => {
  response.setHeader('content-type', 'text/plain; charset=utf-8')
  response.end(`${name}\n`)
})
server.listen({ host: address, port: Number(port) })
