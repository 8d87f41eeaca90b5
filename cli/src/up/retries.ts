import { CloudError, type CloudErrorCode } from '@muster/clouds/cloud/cloud-error.ts'
import type { CliDeps } from '../deps.ts'

const TRANSIENT: ReadonlySet<CloudErrorCode> = new Set(['unavailable', 'ambiguous', 'throttled'])
const RETRY_DELAYS_MS = [500, 2000, 5000]

/** Whether a failed request may succeed if it is sent again. */
export function isTransient(error: unknown): error is CloudError {
  return error instanceof CloudError && TRANSIENT.has(error.code)
}

/** Sends an idempotent cloud request, and retries it a few times after transient errors. */
export async function withRetries<T>(
  { clock, signal }: Pick<CliDeps, 'clock' | 'signal'>,
  request: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await request(signal)
    } catch (error) {
      signal.throwIfAborted()
      const delayMs = RETRY_DELAYS_MS[attempt]
      if (delayMs === undefined || !isTransient(error)) throw error
      await clock.sleep(delayMs, signal)
    }
  }
}
