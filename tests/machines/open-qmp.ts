import { once } from 'node:events'
import { connect } from 'node:net'
import { type Qmp, startQmp } from '@muster/clouds/hypervisors/qmp.ts'

/**
 * Connects to a QMP socket.
 *
 * @throws the system error if nothing is listening
 */
export async function openQmp(path: string): Promise<Qmp> {
  const socket = connect(path)
  await once(socket, 'connect')
  return await startQmp(socket)
}
