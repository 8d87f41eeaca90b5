import { systemClock } from '@muster/runtime/time/clock.ts'

/** How long what happens between sockets may take before the test says that it does not come true. */
const TIMEOUT_MS = 120_000
/** Between two looks. */
const POLL_INTERVAL_MS = 20

/**
 * Waits until a look finds something: for tests over real sockets only, where nothing tells.
 *
 * @param what - ends the sentence "waited in vain for …"
 * @param look - gives what was waited for, or undefined as long as it is not there
 */
export async function until<T>(what: string, poll: () => T | undefined): Promise<T> {
  const deadline = systemClock.monotonic() + TIMEOUT_MS
  for (;;) {
    const found = poll()
    if (found !== undefined) return found
    if (systemClock.monotonic() > deadline) throw new Error(`waited in vain for ${what}`)
    await systemClock.sleep(POLL_INTERVAL_MS)
  }
}
