import { createRateLimit, type Rate } from '@muster/runtime/async/token-bucket.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { PeerId } from '../trust/membership.ts'

/** Maximum number of tracked peers. Beyond it, the least recently seen one is dropped. */
const MAX_PEERS = 4096

/** Counts the requests of each peer against a rate; false for those beyond it. */
export function createPeerRates(clock: Pick<Clock, 'monotonic'>, rate: Rate): (peer: PeerId) => boolean {
  const limits = new Map<PeerId, () => boolean>()
  return (peer) => {
    const isWithinRate = limits.get(peer) ?? createRateLimit(clock, rate)
    // Reinsert the peer, so that the map stays in least-recently-seen order.
    limits.delete(peer)
    limits.set(peer, isWithinRate)
    const [oldest] = limits.keys()
    if (limits.size > MAX_PEERS && oldest !== undefined) limits.delete(oldest)
    return isWithinRate()
  }
}
