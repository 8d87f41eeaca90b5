import type { Cloud, InstanceTags, Reservation } from '@muster/clouds/cloud/cloud.ts'
import { CloudError, type CloudErrorCode } from '@muster/clouds/cloud/cloud-error.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { CheckResult } from './check.ts'

const NAME = 'deletion'
const POLL_INTERVAL_MS = 3_000
/** Timeout for deleting the test machine. Clouds usually need a minute or two. */
const DELETE_TIMEOUT_MS = 300_000
/** Errors that a retry cannot fix. */
const PERMANENT_ERRORS: ReadonlySet<CloudErrorCode> = new Set(['auth', 'denied', 'invalid'])

/** What is known about a test machine. The ID is missing if its create request failed or got no response. */
export interface TestMachine {
  readonly tags: InstanceTags
  id?: string
  reservation?: Reservation
}

/**
 * Deletes a test machine and its resources, and waits until the cloud confirms that it is gone.
 *
 * @returns undefined if there was no machine to delete
 */
export async function checkDeletion(
  cloud: Cloud,
  machine: TestMachine,
  clock: Clock,
): Promise<CheckResult | undefined> {
  const { tags, reservation } = machine
  const startedAt = clock.monotonic()
  const { signal, cancel } = timeoutSignal(clock, DELETE_TIMEOUT_MS)
  const ids = new Set(machine.id === undefined ? [] : [machine.id])
  const attempt = async () => {
    // A search may miss a new machine, so only a lookup by ID counts as confirmation.
    if (ids.size === 0) for (const { id } of await cloud.find(tags, reservation, signal)) ids.add(id)
    for (const id of ids) await cloud.delete(id, signal)
    for (const id of ids) if ((await cloud.get(id, signal)) !== undefined) return false
    await cloud.release(tags, reservation, signal)
    return true
  }
  let lastError: unknown
  const retryLater = (error: unknown) => {
    if (signal.aborted) throw error
    lastError = error
    if (error instanceof CloudError && !PERMANENT_ERRORS.has(error.code)) return false
    throw error
  }
  try {
    while (!(await attempt().catch(retryLater))) await clock.sleep(POLL_INTERVAL_MS, signal)
    const seconds = Math.round((clock.monotonic() - startedAt) / 1000)
    const message = `the cloud confirmed after ${seconds} s that the test machine is gone`
    return ids.size === 0 ? undefined : { name: NAME, isOk: true, message }
  } catch {
    const reason =
      lastError === undefined ? `it still exists after ${DELETE_TIMEOUT_MS / 60_000} minutes` : messageOf(lastError)
    const remedy = lastError instanceof CloudError && lastError.hint !== undefined ? `${lastError.hint} ` : ''
    const hint = `${remedy}The machine may cost money until you delete it in the cloud, or run this check again.`
    return { name: NAME, isOk: false, message: `cannot delete ${tags.name}: ${reason}`, hint }
  } finally {
    cancel()
  }
}
