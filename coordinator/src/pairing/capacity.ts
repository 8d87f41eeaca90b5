import { hostOf } from '../address.ts'
import { createFairSlots } from '../fairness/fair-slots.ts'
import { groupsOf } from '../fairness/groups.ts'
import { slowDown } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredPairing } from '../store/machines/pairings.ts'
import type { Transaction } from '../store/store.ts'
import { endPairing, readView } from './expiry.ts'

/** Origin of a request for a PIN. */
type Newcomer = Pick<StoredPairing, 'network' | 'seenFrom'>

/** Retry-After for a machine that gets no PIN. */
const RETRY_AFTER_MS = 60_000

/** Throttles a network that requests too many PINs. @throws {ApiError} slow-down */
export async function slowPairings(parts: Parts, { network, seenFrom }: Newcomer): Promise<void> {
  const limit = parts.limits.newPairingsPerNetwork
  const now = parts.clock.now()
  const made = await parts.store.read.pairings.countMadeBetween(network, now - limit.windowMs, now, limit.count)
  if (made >= limit.count) await parts.rateLimits.takeTurn(`pairing:${network}`, limit, groupsOf(seenFrom, false))
}

/**
 * Frees capacity for one more pairing. At the limit, the oldest unclaimed PIN of the busiest host in the busiest
 * network expires, and its machine requests a new one.
 *
 * @throws {ApiError} slow-down if no network or host has more PINs than the newcomer's
 */
export async function evictForNewcomer(parts: Parts, tx: Transaction, newcomer: Newcomer): Promise<void> {
  const { livePairings, livePairingsPerNetwork } = parts.limits
  const { network } = newcomer
  if ((await tx.pairings.countLive(livePairingsPerNetwork, network)) >= livePairingsPerNetwork) {
    await displace(parts, tx, newcomer, [network])
  }
  if ((await tx.pairings.countLive(livePairings)) >= livePairings) {
    await displace(parts, tx, newcomer, [network, ...(await tx.pairings.fullestNetwork())])
  }
}

async function displace(parts: Parts, tx: Transaction, newcomer: Newcomer, networks: readonly string[]): Promise<void> {
  const waiting = await tx.pairings.waitingIn(networks)
  const slots = createFairSlots({ capacity: waiting.length })
  const leaving: string[] = []
  const isIn = ({ network, seenFrom }: Newcomer, evict: () => void) =>
    slots.take({ groups: [network, hostOf(seenFrom)], evict }) !== undefined
  for (const pairing of waiting) isIn(pairing, () => leaving.push(pairing.id))
  if (!isIn(newcomer, () => undefined)) throw slowDown(RETRY_AFTER_MS, 'Too many machines are waiting to be paired.')
  for (const id of leaving) {
    const pairing = await tx.pairings.byId(id)
    if (pairing !== undefined) await endPairing(parts, tx, await readView(tx, pairing), 'expired')
  }
}
