import { CloudError } from '../../cloud/cloud-error.ts'
import type { PowerAction } from '../../cloud/power.ts'
import type { IncusInstance } from './decode.ts'
import { type IncusClient, instancePath } from './incus-client.ts'

/** How long a guest may take to shut down before it is powered off. */
const SHUTDOWN_TIMEOUT_SECONDS = 30

/** The body of `PUT /1.0/instances/NAME/state`. */
interface StateChange {
  readonly action: 'start' | 'stop' | 'unfreeze'
  readonly force?: boolean
  /** In seconds. -1 means no timeout. */
  readonly timeout?: number
}

/** Performs a power action and waits for it. */
export async function sendPowerAction(
  client: IncusClient,
  action: PowerAction,
  { id, status }: Pick<IncusInstance, 'id' | 'status'>,
  signal: AbortSignal,
): Promise<void> {
  if (action !== 'start') {
    // The server does not power off a guest that ignores the shutdown request. It only reports the timeout.
    await changeState(client, id, { action: 'stop', timeout: SHUTDOWN_TIMEOUT_SECONDS }, signal).catch(() =>
      changeState(client, id, { action: 'stop', force: true }, signal),
    )
  }
  if (action !== 'stop') await changeState(client, id, { action: status === 'Frozen' ? 'unfreeze' : 'start' }, signal)
}

/** Changes an instance's state. Succeeds if it is already in that state. */
export async function changeState(client: IncusClient, id: string, change: StateChange, signal: AbortSignal) {
  const body = { timeout: -1, ...change }
  const path = `${instancePath(id)}/state`
  // A start with an unknown outcome is ambiguous, because it may be the last step of a create.
  await client
    .run({ method: 'PUT', path, body, isRepeatable: change.action !== 'start' }, signal)
    .catch((error: unknown) => {
      if (error instanceof CloudError && /already (running|stopped)/i.test(error.message)) return
      throw error
    })
}
