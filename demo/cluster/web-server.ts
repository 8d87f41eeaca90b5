import { createServer } from 'node:http'

/** The data server of the sample cluster: `web-server.ts ADDRESS PORT NAME` answers every path with its name. */
const [address, port, name] = process.argv.slice(2)

const server = createServer((_, response) => {
  response.setHeader('content-type', 'text/plain; charset=utf-8')
  response.end(`${name}\n`)
})
server.listen({ host: address, port: Number(port) })
