import type { Parts } from '../parts.ts'
import type { StoredClaim } from '../store/machines/claims.ts'
import type { StoredPairing } from '../store/machines/pairings.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { pairingTopic } from '../topics.ts'

/** How long a claim has to complete. */
export const CLAIM_TTL_MS = 2 * 60_000
/** Life of the mailbox after completion. */
export const MAILBOX_TTL_MS = 30 * 60_000

/** A pairing with its current claim. */
export interface PairingView {
  readonly pairing: StoredPairing
  readonly claim: StoredClaim | undefined
}

/** Returns the part of a pairing that has expired but is not yet recorded as such. Pure. */
export function overdueOf({ pairing, claim }: PairingView, now: number): 'pin' | 'claim' | 'mailbox' | undefined {
  if (pairing.state === 'completed') return pairing.expiresAt <= now ? 'mailbox' : undefined
  if (pairing.state !== 'waiting' && pairing.state !== 'claimed') return undefined
  if (pairing.expiresAt <= now) return 'pin'
  if (pairing.state === 'claimed' && claim !== undefined && claim.expiresAt <= now) return 'claim'
  return undefined
}

/** Returns the pairing's next expiry time; undefined if it has already ended. */
export function nextEndOf({ pairing, claim }: PairingView): number | undefined {
  if (pairing.state === 'burned' || pairing.state === 'expired') return undefined
  return pairing.state === 'claimed' && claim !== undefined
    ? Math.min(pairing.expiresAt, claim.expiresAt)
    : pairing.expiresAt
}

/** Reads a pairing with its claim. */
export async function readView(read: Repositories, pairing: StoredPairing): Promise<PairingView> {
  const claim = pairing.claimId === null ? undefined : await read.claims.byId(pairing.claimId)
  return { pairing, claim }
}

/** Records any expiry, and returns the up-to-date pairing. */
export async function endOverdue(parts: Parts, tx: Transaction, stale: StoredPairing): Promise<PairingView> {
  const view = await readView(tx, stale)
  const overdue = overdueOf(view, parts.clock.now())
  if (overdue === 'pin') {
    parts.metrics.pairing('expired')
    return { ...view, pairing: await endPairing(parts, tx, view, 'expired') }
  }
  if (overdue === 'claim') {
    parts.metrics.pairing('timed-out')
    return { pairing: await endClaim(tx, view.pairing, 'timed-out'), claim: undefined }
  }
  return view
}

/** Ends a live pairing, which frees its locator and deletes its messages. */
export async function endPairing(
  parts: Parts,
  tx: Transaction,
  { pairing, claim }: PairingView,
  state: 'burned' | 'expired',
): Promise<StoredPairing> {
  if (claim?.state === 'open') await tx.claims.setState(claim.id, state)
  await tx.mailbox.clear(pairing.id)
  const expiresAt = Math.min(pairing.expiresAt, parts.clock.now())
  return move(tx, pairing, { ...pairing, state, locator: null, expiresAt })
}

/** Ends a claim and returns the pairing to `waiting`. The claimant can read its messages until the next claim. */
export async function endClaim(
  tx: Transaction,
  pairing: StoredPairing,
  state: 'wrong-pin' | 'protocol' | 'declined' | 'given-up' | 'timed-out',
): Promise<StoredPairing> {
  if (pairing.claimId !== null) await tx.claims.setState(pairing.claimId, state)
  return move(tx, pairing, { ...pairing, state: 'waiting', claimId: null })
}

/** Updates a pairing, provided that it is still in the state that was read. */
export async function move(tx: Transaction, from: StoredPairing, to: StoredPairing): Promise<StoredPairing> {
  // This fails only after a concurrent change by another replica.
  if (!(await tx.pairings.update(to, from))) throw new Error(`pairing ${from.id} was changed concurrently`)
  tx.notify(pairingTopic(from.id))
  return to
}
