import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { VmError } from './hypervisor.ts'

/** Returns `preferred` if that TCP port of 127.0.0.1 is free, or else any free one. @throws {VmError} port-in-use */
export async function findFreePort(preferred = 0): Promise<number> {
  const port = (await tryPort(preferred)) ?? (await tryPort(0))
  if (port === undefined) throw new VmError('port-in-use', 'This computer has no free port')
  return port
}

/** Checks that a TCP port of 127.0.0.1 is free. @throws {VmError} port-in-use */
export async function requireFreePort(port: number): Promise<void> {
  if ((await tryPort(port)) !== undefined) return
  throw new VmError('port-in-use', `Port ${port} of this computer is in use`, {
    hint: 'Stop the program that listens on it, and try again.',
  })
}

async function tryPort(port: number): Promise<number | undefined> {
  const server = createServer().listen(port, '127.0.0.1')
  try {
    await once(server, 'listening')
    return (server.address() as AddressInfo).port
  } catch {
    return undefined
  } finally {
    server.close()
  }
}
