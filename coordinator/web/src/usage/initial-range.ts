import { HOUR_MS } from '@muster/protocol/time/units.ts'

/**
 * Returns the initial chart range in hours: 1 if that covers the cluster's lifetime, otherwise 24.
 *
 * @param now - epoch milliseconds
 */
export function initialRangeHours(createdAt: string, now: number): 1 | 24 {
  return now - Date.parse(createdAt) <= HOUR_MS ? 1 : 24
}
