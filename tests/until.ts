import { systemClock } from '@muster/runtime/time/clock.ts'

/** How long a condition between processes may take before the test says that it does not come true. */
const DEFAULT_TIMEOUT_MS = 120_000
/** Between two looks, unless a look costs more than a moment. */
const POLL_INTERVAL_MS = 25
/** A look that asks another process takes time from what is waited for: the longer the wait, the rarer such looks, up to this. */
const REQUEST_INTERVAL_MS = 100
/** A look that starts a program would keep a processor busy even so. The pause after it grows to so many times its own length. */
const PAUSE_PER_POLL = 4
const LONGEST_PAUSE_MS = 2000

/** How patient and how eager a wait is. */
export interface UntilOptions {
  readonly timeoutMs?: number
  /** Time between two looks. */
  readonly everyMs?: number
}

/**
 * Waits until a look at another process finds something: for black-box tests only, where no event can be awaited.
 *
 * @param what - ends the sentence "waited in vain for …"
 * @param look - gives what was waited for, or undefined as long as it is not there
 */
export async function until<T>(
  what: string,
  poll: () => T | undefined | Promise<T | undefined>,
  { timeoutMs = DEFAULT_TIMEOUT_MS, everyMs }: UntilOptions = {},
): Promise<T> {
  const start = systemClock.monotonic()
  for (;;) {
    const polledAt = systemClock.monotonic()
    const polling = poll()
    const found = await polling
    if (found !== undefined) return found
    const now = systemClock.monotonic()
    const waitedMs = now - start
    if (waitedMs > timeoutMs) throw new Error(`waited in vain for ${what} (${timeoutMs} ms)`)
    const slowedMs = polling instanceof Promise ? pauseAfterRequest(waitedMs, now - polledAt) : 0
    await systemClock.sleep(everyMs ?? Math.max(POLL_INTERVAL_MS, slowedMs))
  }
}

/** No pause makes a wait longer by more than a tenth. */
function pauseAfterRequest(waitedMs: number, pollMs: number): number {
  return Math.min(waitedMs / 10, Math.max(REQUEST_INTERVAL_MS, pollMs * PAUSE_PER_POLL), LONGEST_PAUSE_MS)
}
