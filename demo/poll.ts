import { systemClock } from '@muster/runtime/time/clock.ts'

/** Poll interval, short enough to measure durations of a few seconds. */
const POLL_INTERVAL_MS = 50
/** Polling timeout. It is generous because the host may be busy. */
const TIMEOUT_MS = 240_000

/** A polled value and how long it took to appear. */
export interface Found<T> {
  readonly value: T
  readonly afterMs: number
}

/**
 * Polls until `probe` returns a value.
 *
 * @returns undefined after 4 minutes
 * @throws the signal's reason
 */
export async function pollUntil<T>(
  probe: () => Promise<T | undefined>,
  signal: AbortSignal,
): Promise<Found<T> | undefined> {
  const startedAt = systemClock.monotonic()
  for (;;) {
    const value = await probe()
    const afterMs = systemClock.monotonic() - startedAt
    if (value !== undefined) return { value, afterMs }
    if (afterMs > TIMEOUT_MS) return undefined
    await systemClock.sleep(POLL_INTERVAL_MS, signal)
  }
}
