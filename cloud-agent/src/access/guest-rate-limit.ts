import { createRateLimit, type Rate } from '@muster/runtime/async/token-bucket.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'

/** Scale requests from all heads of one guest. Each may cause a journal write; a head sends a few per minute. */
export const GUEST_SCALE_REQUESTS: Rate = { perSecond: 10, burst: 200 }
/** Events of all clusters of one guest. Each is a journal write, and is sent before any later event of the owner. */
export const GUEST_EVENTS: Rate = { perSecond: 10, burst: 500 }

/**
 * Creates a rate limit that all clusters of a guest share. The cloud's owner is not limited.
 *
 * @param guestOf - the guest that a cluster is charged to, or undefined for the owner's clusters
 * @returns a function that returns false if the cluster's guest is over the limit
 */
export function createGuestRateLimit(
  clock: Pick<Clock, 'monotonic'>,
  rate: Rate,
  guestOf: (cluster: string) => string | undefined,
): (cluster: string) => boolean {
  const byGuest = new Map<string, () => boolean>()
  return (cluster) => {
    const guest = guestOf(cluster)
    if (guest === undefined) return true
    const mayPass = byGuest.get(guest) ?? createRateLimit(clock, rate)
    byGuest.set(guest, mayPass)
    return mayPass()
  }
}
