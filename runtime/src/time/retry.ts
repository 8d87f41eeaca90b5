import { backoffMs, withJitter } from '@muster/protocol/time/backoff.ts'
import type { Clock } from './clock.ts'
import type { Random } from './random.ts'

/** Exponential backoff that doubles from `baseMs` up to `maxMs`. */
export interface Backoff {
  readonly baseMs: number
  readonly maxMs: number
}

/** Options for `retry`. */
export interface RetryOptions extends Backoff {
  /** Total number of attempts, at least 1. Use Infinity for no limit. */
  readonly attempts: number
  readonly clock: Clock
  readonly random: Random
  readonly signal: AbortSignal
  /** Whether an error is worth retrying. @default always */
  readonly isRetryable?: (error: unknown) => boolean
  /** Called before each wait. */
  readonly onRetry?: (error: unknown, waitMs: number) => void
}

/**
 * Wait before try `attempt + 1`: `baseMs * 2^attempt`, at most `maxMs`, then ±20 % so that clients spread out.
 *
 * @param attempt - failures so far minus one, 0 or more
 */
export function retryDelayMs(attempt: number, backoff: Backoff, random: Random): number {
  return withJitter(backoffMs(attempt, backoff.baseMs, backoff.maxMs), random.fraction())
}

/**
 * Runs a task until it succeeds.
 *
 * @throws the last error if attempts run out or it is not retryable; `signal.reason` when aborted
 */
export async function retry<T>(
  task: (attempt: number, signal: AbortSignal) => Promise<T>,
  options: RetryOptions,
): Promise<T> {
  for (let attempt = 0; ; attempt++) {
    options.signal.throwIfAborted()
    try {
      return await task(attempt, options.signal)
    } catch (error) {
      options.signal.throwIfAborted()
      const isLast = attempt + 1 >= options.attempts
      if (isLast || options.isRetryable?.(error) === false) throw error
      const waitMs = retryDelayMs(attempt, options, options.random)
      options.onRetry?.(error, waitMs)
      await options.clock.sleep(waitMs, options.signal)
    }
  }
}
