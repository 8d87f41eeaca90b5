import type { Cloud, Instance, InstanceState } from './cloud.ts'
import { CloudError } from './cloud-error.ts'

/** An operation that changes an instance's power state. */
export type PowerAction = 'start' | 'stop' | 'reboot'

/** The part of a driver that `powerOperations` builds on. */
export interface PowerDriver<T extends Instance> {
  get(id: string, signal: AbortSignal): Promise<T | undefined>
  /** Sends the action to the cloud. It is called only if the instance's state calls for it. */
  send(action: PowerAction, instance: T, signal: AbortSignal, deallocates: boolean): Promise<void>
}

/** Builds idempotent power operations. Most clouds reject an action whose goal is already reached. */
export function powerOperations<T extends Instance>({ get, send }: PowerDriver<T>): Pick<Cloud, PowerAction> {
  const operation =
    (requested: PowerAction) =>
    async (id: string, signal: AbortSignal, deallocates = false) => {
      const instance = await get(id, signal)
      if (instance === undefined || instance.state === 'ending' || instance.isDestroyed === true) {
        throw new CloudError('invalid', `Cannot ${requested} machine ${id}: it has been deleted`)
      }
      if (instance.state === 'stopping' && requested !== 'stop') {
        throw new CloudError('unavailable', `Cannot ${requested} machine ${id} yet: it is still stopping`)
      }
      const action = actionFor(requested, instance.state)
      if (action !== undefined) await send(action, instance, signal, deallocates)
    }
  return { start: operation('start'), stop: operation('stop'), reboot: operation('reboot') }
}

function actionFor(requested: PowerAction, state: InstanceState): PowerAction | undefined {
  if (requested === 'stop') return state === 'stopped' || state === 'stopping' ? undefined : 'stop'
  if (state === 'stopped') return 'start'
  if (state === 'starting') return undefined
  if (requested === 'reboot') return 'reboot'
  return state === 'running' ? undefined : 'start'
}
