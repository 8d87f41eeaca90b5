import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'

/** Returns `preferred` if that TCP port is free, or else any free one. @throws system errors */
export async function findFreePort(preferred = 0, host = '127.0.0.1'): Promise<number> {
  const server = createServer().listen(preferred, host)
  try {
    await once(server, 'listening')
    return (server.address() as AddressInfo).port
  } catch (error) {
    if (preferred === 0) throw error
    return await findFreePort(0, host)
  } finally {
    server.close()
  }
}
