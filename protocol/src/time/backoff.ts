/**
 * Exponential backoff: `baseMs * 2^attempt`, capped at `maxMs`.
 *
 * @param attempt - 0 for the delay after the first failure
 */
export function backoffMs(attempt: number, baseMs: number, maxMs: number): number {
  // Capping the exponent keeps the power finite, so that a base of 0 gives 0 instead of NaN.
  return Math.min(maxMs, baseMs * 2 ** Math.min(attempt, 52))
}

/**
 * Varies a delay at random, so that clients that failed together do not retry together.
 *
 * @param fraction - a random number in [0, 1)
 * @param spread - maximum deviation; 0.2 means ±20 %
 */
export function withJitter(ms: number, fraction: number, spread = 0.2): number {
  return Math.round(ms * (1 - spread + 2 * spread * fraction))
}
