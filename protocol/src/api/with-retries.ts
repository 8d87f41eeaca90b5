import type { PollClock } from '../ports.ts'
import { ApiError } from './api-error.ts'

const RETRY_BASE_MS = 500
const RETRY_MAX_MS = 5_000
/** How long a coordinator may be away before what it is needed for is given up. */
const OUTAGE_MS = 60_000

/** Repeats a request that may be repeated, through lost connections and a coordinator that is started again. */
export async function withRetries<T>(task: () => Promise<T>, clock: PollClock, signal: AbortSignal): Promise<T> {
  const giveUpAt = clock.monotonic() + OUTAGE_MS
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await task()
    } catch (error) {
      if (!(error instanceof ApiError) || !error.isTransient || clock.monotonic() >= giveUpAt) throw error
      const wanted = error.retryAfterMs ?? RETRY_BASE_MS * 2 ** attempt
      await clock.sleep(Math.min(RETRY_MAX_MS, wanted), signal)
    }
  }
}
