import { once } from 'node:events'
import { createServer } from 'node:net'

/** Returns a TCP port that is currently free on all interfaces: `preferred` if possible, otherwise any. */
export async function freePort(preferred: number): Promise<number> {
  for (const port of [preferred, 0]) {
    const server = createServer()
    server.listen(port)
    try {
      await once(server, 'listening')
    } catch {
      continue
    }
    const address = server.address()
    server.close()
    await once(server, 'close')
    if (typeof address === 'object' && address !== null) return address.port
  }
  throw new Error('no free port was found')
}
