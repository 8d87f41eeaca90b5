import { findFreePort } from '@muster/runtime/http/free-port.ts'
import { VmError } from './hypervisor.ts'

/** Checks that a TCP port of 127.0.0.1 is free. @throws {VmError} port-in-use */
export async function requireFreePort(port: number): Promise<void> {
  if ((await findFreePort(port)) === port) return
  throw new VmError('port-in-use', `Port ${port} of this computer is in use`, {
    hint: 'Stop the program that listens on it, and try again.',
  })
}
