import { once } from 'node:events'
import { createServer } from 'node:net'

/** A TCP port that is free on all addresses of this computer now: `wanted`, or any other if that is taken. */
export async function freePort(wanted: number): Promise<number> {
  for (const port of [wanted, 0]) {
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
  throw new Error('this computer has no free port')
}
