import { type Membership, RENEWAL_GRACE_MS } from '@muster/mesh/trust/membership.ts'

/** The lease-related state of a machine that a cloud agent created. */
export interface Standing {
  /** Whether its membership is current. */
  readonly isMember: boolean
  /** Its last membership; undefined if it never joined, or the membership is too old to renew. */
  readonly membership: Pick<Membership, 'role' | 'expiresAt'> | undefined
  /** Whether it is doing work. Used only for workers, since load does not show whether a server is needed. */
  readonly isBusy: boolean
}

/** One moment on both clocks, so that a wall clock jump alone cannot power off a machine. */
export interface Moment {
  /** Epoch milliseconds. */
  readonly wall: number
  readonly monotonic: number
}

/** How long a machine must be orphaned before it is powered off. Its cloud agents may only be busy or restarting. */
export const ORPHAN_TIMEOUT_MS = 60 * 60_000

/**
 * Returns the monotonic time since which a machine has been orphaned. A worker is orphaned while it has lost its
 * cluster and is idle; any other machine once its membership has been expired for a week.
 * @param before - this function's previous result
 * @returns undefined while the machine may still be needed
 */
export function orphanedSince(before: number | undefined, standing: Standing, now: Moment): number | undefined {
  const { isMember, membership, isBusy } = standing
  if (isMember) return undefined
  const isServer = membership !== undefined && membership.role !== 'worker'
  const isNeeded = isServer ? now.wall < membership.expiresAt + RENEWAL_GRACE_MS : isBusy
  return isNeeded ? undefined : (before ?? now.monotonic)
}
