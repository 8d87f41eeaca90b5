/** The share of a service's `max` that may exist above it. */
export const SURGE_FRACTION = 0.1

/** How many workers may exist above `max` while others are updated, moved or evicted. */
export function maxSurge(max: number): number {
  return max === 0 ? 0 : Math.max(1, Math.floor(max * SURGE_FRACTION))
}

/** The most workers of a service that may exist at once, including those that are booting, draining or being deleted. */
export function workerLimit(max = Number.POSITIVE_INFINITY): number {
  return max + maxSurge(max)
}
