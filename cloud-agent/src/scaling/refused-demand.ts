import type { PeerId } from '@muster/mesh/mesh.ts'
import { createRateLimit } from '@muster/runtime/async/token-bucket.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'

/**
 * `not-head` the asker has no queue · `former-head` a head of a later generation is a member · `older-generation` one has
 * spoken already, though it is not heard now
 */
export type DemandRefusal = 'not-head' | 'former-head' | 'older-generation'

/** Members must not fill the log. */
const LOG_RATE = { perSecond: 0.1, burst: 10 } as const

/** Counts the demand of one cluster that was refused, by its cause. Each line of the log has the count so far. */
export function createRefusedDemand(
  cluster: string,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
): (code: DemandRefusal, peer: PeerId) => void {
  const counts = new Map<DemandRefusal, number>()
  const mayLog = createRateLimit(clock, LOG_RATE)
  return (code, peer) => {
    const count = (counts.get(code) ?? 0) + 1
    counts.set(code, count)
    if (mayLog()) log.warn({ cluster, peer, code, count }, 'refused a demand for machines')
  }
}
