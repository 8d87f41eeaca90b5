import type { PollClock } from '../ports.ts'
import type { DeviceAuthorization } from '../wire/accounts/accounts.ts'
import { ApiError } from './api-error.ts'

/** Added to the polling interval on `slow-down` (RFC 8628, 3.5). */
const SLOW_DOWN_MS = 5_000
const MAX_PAUSE_MS = 60_000

/**
 * Polls with a device code until the user has approved it.
 *
 * @param fetch - makes one attempt
 * @throws {ApiError} device-code-expired
 */
export async function untilApproved<T>(
  { deviceCode, intervalSeconds }: DeviceAuthorization,
  fetch: (deviceCode: string) => Promise<T>,
  { clock, signal }: { readonly clock: PollClock; readonly signal: AbortSignal },
): Promise<T> {
  let pauseMs = Math.max(1, intervalSeconds) * 1000
  for (;;) {
    await clock.sleep(pauseMs, signal)
    try {
      return await fetch(deviceCode)
    } catch (error) {
      if (!(error instanceof ApiError)) throw error
      if (error.code === 'slow-down') pauseMs = Math.min(MAX_PAUSE_MS, pauseMs + SLOW_DOWN_MS)
      else if (error.code !== 'authorization-pending' && !error.isTransient) throw error
    }
  }
}
