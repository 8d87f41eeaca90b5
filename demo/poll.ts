import { systemClock } from '@muster/runtime/time/clock.ts'

const POLL_INTERVAL_MS = 300
/** Generous, because the computer may be slow or busy. */
export const TIMEOUT_MS = 600_000

/**
 * Polls until a condition is true.
 *
 * @returns false after the timeout
 * @throws the signal's reason
 */
export async function pollUntil(isTrue: () => Promise<boolean>, signal: AbortSignal): Promise<boolean> {
  const deadline = systemClock.monotonic() + TIMEOUT_MS
  while (!(await isTrue())) {
    if (systemClock.monotonic() > deadline) return false
    await systemClock.sleep(POLL_INTERVAL_MS, signal)
  }
  return true
}
