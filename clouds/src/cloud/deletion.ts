import type { Cloud, Instance } from './cloud.ts'
import { CloudError } from './cloud-error.ts'
import { RecentIds } from './recent-ids.ts'

/**
 * Awaits a deletion, and ignores its failure if the instance is gone. Clouds and their versions differ too much in how
 * they reject a second deletion to recognize it by the error.
 *
 * @throws the deletion's error, unless `get` confirms that the instance is gone
 */
export async function unlessGone(deletion: Promise<unknown>, get: () => Promise<Instance | undefined>): Promise<void> {
  try {
    await deletion
  } catch (error) {
    const isGone = await get().then(
      (instance) => instance === undefined,
      () => false,
    )
    if (!isGone) throw error
  }
}

/** The part of a driver that `asynchronousDelete` builds on. */
export interface DeletingDriver<T extends Instance> {
  get(id: string, signal: AbortSignal): Promise<T | undefined>
  /** Requests the deletion. From then on, the instance is `ending` unless the deletion fails. */
  send(instance: T, signal: AbortSignal): Promise<void>
  /** Returns the last error that the cloud has recorded for the instance. */
  errorOf(instance: T): string | undefined
}

/**
 * Builds `delete` for a cloud that accepts a deletion at once and records its failure only on the instance. The next
 * call then tries again, and reports that failure.
 */
export function asynchronousDelete<T extends Instance>({ get, send, errorOf }: DeletingDriver<T>): Cloud['delete'] {
  const accepted = new RecentIds<true>()
  return async (id, signal) => {
    const instance = await get(id, signal)
    if (instance === undefined) return
    const hasFailed = accepted.has(id) && instance.state !== 'ending'
    await unlessGone(send(instance, signal), () => get(id, signal))
    accepted.set(id, true)
    if (!hasFailed) return
    const reason = errorOf(instance) ?? `the machine is still ${instance.state}`
    throw new CloudError('unavailable', `The cloud accepted the deletion but did not complete it: ${reason}`, {
      hint: "If this persists, ask the cloud's operators to delete the machine.",
    })
  }
}
