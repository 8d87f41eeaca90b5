import type { Clock } from '@muster/runtime/time/clock.ts'

/** Minimum sampling window. A transfer has no rate until one window has passed. */
const SAMPLE_WINDOW_MS = 5000

/**
 * Measures throughput for `SlotRequest.rate`. It is sampled only when slots are scarce, so it needs no timer.
 *
 * @param count - the running total, such as bytes
 * @returns a function that gives units per second, or infinity during the first window
 */
export function createRateMeter(clock: Clock, count: () => number): () => number {
  const sample = () => ({ at: clock.monotonic(), count: count() })
  let from = sample()
  let last = from
  return () => {
    const now = sample()
    if (now.at - last.at >= SAMPLE_WINDOW_MS) {
      from = last
      last = now
    }
    const elapsedMs = now.at - from.at
    return elapsedMs < SAMPLE_WINDOW_MS ? Number.POSITIVE_INFINITY : ((now.count - from.count) / elapsedMs) * 1000
  }
}
