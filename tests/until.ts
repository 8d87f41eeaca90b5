import { systemClock } from '@muster/runtime/time/clock.ts'

/** Default timeout for a condition that depends on other processes. */
const DEFAULT_TIMEOUT_MS = 120_000
/** Interval between cheap, synchronous polls. */
const POLL_INTERVAL_MS = 25
/**
 * Maximum interval between polls that query another process. They slow that process down, so they back off as the wait
 * gets longer.
 */
const REQUEST_INTERVAL_MS = 100
/**
 * A poll that starts a program would still keep a CPU busy, so the pause after it grows to this multiple of its
 * duration.
 */
const PAUSE_PER_POLL = 4
const LONGEST_PAUSE_MS = 2000

/** Timeout and poll interval of a wait. */
export interface UntilOptions {
  readonly timeoutMs?: number
  /** Interval between polls. */
  readonly everyMs?: number
}

/**
 * Polls another process until there is a result. Only for black-box tests, where no event can be awaited.
 *
 * @param what - ends the sentence "waited in vain for …"
 * @param poll - returns the awaited value, or undefined until it is available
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

/** Returns the pause before the next poll. It never extends the wait by more than a tenth. */
function pauseAfterRequest(waitedMs: number, pollMs: number): number {
  return Math.min(waitedMs / 10, Math.max(REQUEST_INTERVAL_MS, pollMs * PAUSE_PER_POLL), LONGEST_PAUSE_MS)
}
