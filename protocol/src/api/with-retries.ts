import type { PollClock } from '../ports.ts'
import { backoffMs } from '../time/backoff.ts'
import { ApiError } from './api-error.ts'

const RETRY_BASE_MS = 500
const RETRY_MAX_MS = 5_000
/** How long to keep retrying while the coordinator is unreachable. */
const OUTAGE_MS = 60_000

/** Retries an idempotent request across lost connections and coordinator restarts. */
export async function withRetries<T>(task: () => Promise<T>, clock: PollClock, signal: AbortSignal): Promise<T> {
  const deadline = clock.monotonic() + OUTAGE_MS
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await task()
    } catch (error) {
      if (!(error instanceof ApiError) || !error.isTransient || clock.monotonic() >= deadline) throw error
      const delayMs = error.retryAfterMs ?? backoffMs(attempt, RETRY_BASE_MS, RETRY_MAX_MS)
      await clock.sleep(Math.min(RETRY_MAX_MS, delayMs), signal)
    }
  }
}
