import { HOUR_MS } from '@muster/protocol/time/units.ts'

/** Hours that a graph begins with: the fewest that show the whole life of a cluster, up to a day. @param now - epoch milliseconds */
export function firstSpan(createdAt: string, now: number): 1 | 24 {
  return now - Date.parse(createdAt) <= HOUR_MS ? 1 : 24
}
