import { systemClock } from '@muster/runtime/time/clock.ts'

/** Timeout for a condition that depends on real sockets. */
const TIMEOUT_MS = 120_000
/** Interval between polls. */
const POLL_INTERVAL_MS = 20

/**
 * Polls until there is a result. Only for tests over real sockets, where no event can be awaited.
 *
 * @param what - ends the sentence "waited in vain for …"
 * @param poll - returns the awaited value, or undefined until it is available
 */
export async function until<T>(what: string, poll: () => T | undefined | Promise<T | undefined>): Promise<T> {
  const deadline = systemClock.monotonic() + TIMEOUT_MS
  for (;;) {
    const found = await poll()
    if (found !== undefined) return found
    if (systemClock.monotonic() > deadline) throw new Error(`waited in vain for ${what}`)
    await systemClock.sleep(POLL_INTERVAL_MS)
  }
}
