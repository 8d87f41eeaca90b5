import type { PeerId } from '@muster/mesh/mesh.ts'
import { createRateLimit } from '@muster/runtime/async/token-bucket.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'

/**
 * Why a scale request was rejected.
 * - `not-head`: the caller does not run the queue
 * - `former-head`: a head with a later generation is a member
 * - `older-generation`: a later head has already sent targets, although it is not a member right now
 */
export type RejectionReason = 'not-head' | 'former-head' | 'older-generation'

/** Rate limit that keeps members from flooding the log. */
const LOG_RATE = { perSecond: 0.1, burst: 10 } as const

/** Counts and logs one cluster's rejected scale requests by reason. Each log line includes the running count. */
export function createRejectionLog(
  cluster: string,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
): (code: RejectionReason, peer: PeerId) => void {
  const counts = new Map<RejectionReason, number>()
  const mayLog = createRateLimit(clock, LOG_RATE)
  return (code, peer) => {
    const count = (counts.get(code) ?? 0) + 1
    counts.set(code, count)
    if (mayLog()) log.warn({ cluster, peer, code, count }, 'rejected a scale request')
  }
}
