import type { Version } from '../../records/version.ts'
import type { PeerId } from '../../trust/membership.ts'

/** A member's claim that another one is unreachable. */
export interface Suspicion {
  /** The newest version that the claiming member knew; anything newer refutes the suspicion. */
  readonly about: Version
  /** Time at which this node received it. */
  readonly lastSeenAt: number
}

/** Time that a suspected member has to refute. */
export interface SuspicionTimes {
  /** Timeout with at least `expectedConfirmations`. If it is too low, a short pause counts as a failure. */
  readonly minMs: number
  /** Timeout without any confirmation. */
  readonly maxMs: number
  /** Confirmations, besides the first suspicion, that shorten the time to `minMs`. */
  readonly expectedConfirmations: number
}

/**
 * Time left before a suspected member is declared gone.
 *
 * Falls from `maxMs` to `minMs` with the logarithm of the confirmations, so that the first ones count most.
 *
 * @param confirmations - suspicions besides the first, 0 or more
 * @param elapsedMs - since the first suspicion
 * @returns milliseconds; 0 or less: the time is over
 * @see hashicorp/memberlist suspicion.go, remainingSuspicionTime (the idea; the numbers are ours)
 */
export function remainingSuspicionMs(confirmations: number, elapsedMs: number, times: SuspicionTimes): number {
  const { minMs, maxMs, expectedConfirmations: expected } = times
  if (expected < 1) return minMs - elapsedMs
  const share = Math.log(Math.min(confirmations, expected) + 1) / Math.log(expected + 1)
  return maxMs - share * (maxMs - minMs) - elapsedMs
}

/** Time of the first suspicion; undefined when there is none. */
export function suspectedSince(suspicions: ReadonlyMap<PeerId, Suspicion>): number | undefined {
  let since: number | undefined
  for (const { lastSeenAt } of suspicions.values()) if (since === undefined || lastSeenAt < since) since = lastSeenAt
  return since
}
