import type { Claim } from '@muster/protocol/wire/machines/pairings.ts'
import { accessOf } from '../access.ts'
import { networkOf } from '../address.ts'
import { groupsOf } from '../fairness/groups.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError, notFound, slowDown } from '../http/errors/api-error.ts'
import type { Bucket, SharedBucket } from '../http/throttling/rate-limit.ts'
import type { Parts } from '../parts.ts'
import type { StoredClaim } from '../store/machines/claims.ts'
import type { StoredPairing } from '../store/machines/pairings.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { wireTime } from '../wire-time.ts'
import { CLAIM_TTL_MS, endClaim, endOverdue, move } from './expiry.ts'

/** The user's side of pairing. */
export interface Claims {
  /** @throws {ApiError} pin-unknown, whether the PIN is wrong, expired, used or claimed; slow-down */
  claim(locator: string, by: AccountPrincipal, address: string): Promise<Claim>
  /**
   * Cancels a claim. A claim that has already ended is left unchanged.
   *
   * @throws {ApiError} not-found - the account has no such claim on this pairing
   */
  giveUp(pairingId: string, claimId: string | undefined, by: AccountPrincipal): Promise<void>
}

/** Returns the rate-limit buckets for a wrong PIN: the account's own, and the shared ones. */
export function wrongTryBuckets(parts: Parts, accountId: string, network: string) {
  const { wrongClaimsPerAccount, wrongClaimsPerNetwork, wrongClaimsInAll } = parts.limits
  const own: readonly Bucket[] = [{ name: `claim:${accountId}`, limit: wrongClaimsPerAccount }]
  const shared: readonly SharedBucket[] = [
    { name: `claim-from:${network}`, limit: wrongClaimsPerNetwork },
    { name: 'claim', limit: wrongClaimsInAll },
  ]
  return { own, shared, all: [...own, ...shared] }
}

/** Creates the user's side of pairing. */
export function createClaims(parts: Parts): Claims {
  const { store, clock, limits, rateLimits, metrics } = parts

  return {
    async claim(locator, by, address) {
      const network = networkOf(address)
      const buckets = wrongTryBuckets(parts, by.accountId, network)
      await slowStrangers(buckets.shared, by.accountId, address)
      const claimed = await store.write(async (tx) => {
        await checkLimits(tx, buckets.own, by.accountId)
        const pairing = await findFree(tx, locator, by.accountId)
        if (pairing === undefined) {
          await rateLimits.count(tx, buckets.all)
          return undefined
        }
        const claim = await open(tx, pairing, by, network)
        return { pairing, claim }
      })
      if (claimed === undefined) {
        metrics.refusedClaim('unknown')
        throw new ApiError('pin-unknown')
      }
      metrics.pairing('claimed')
      return presentClaim(claimed.pairing, claimed.claim)
    },

    async giveUp(pairingId, claimId, by) {
      await store.write(async (tx) => {
        const stale = await tx.pairings.byId(pairingId)
        const requested = claimId ?? stale?.claimId
        const claim = requested === undefined || requested === null ? undefined : await tx.claims.byId(requested)
        if (stale === undefined || claim?.pairingId !== pairingId || claim.accountId !== by.accountId) throw notFound()
        const { pairing } = await endOverdue(parts, tx, stale)
        if (pairing.state === 'claimed' && pairing.claimId === claim.id) await endClaim(tx, pairing, 'given-up')
      })
    },
  }

  /** Throttles the caller if others have entered many wrong PINs, unless the account has already paired a machine. */
  async function slowStrangers(buckets: readonly SharedBucket[], accountId: string, address: string): Promise<void> {
    if ((await store.read.machines.count(accountId)) === 0)
      await limited(() => rateLimits.slow(buckets, groupsOf(address, false)))
  }

  function checkLimits(tx: Repositories, buckets: readonly Bucket[], accountId: string): Promise<void> {
    return limited(async () => {
      await rateLimits.check(tx, buckets)
      const { count, windowMs } = limits.claimsPerAccount
      const now = clock.now()
      const made = await tx.claims.countBetween(accountId, now - windowMs, now, count)
      if (made >= count) throw slowDown(windowMs)
    })
  }

  async function limited(task: () => Promise<void>): Promise<void> {
    try {
      await task()
    } catch (error) {
      metrics.refusedClaim('limited')
      throw error
    }
  }

  /**
   * Finds a pairing that this account can claim: a waiting one, or one that it already claimed (after a page reload).
   */
  async function findFree(tx: Transaction, locator: string, accountId: string): Promise<StoredPairing | undefined> {
    const found = await tx.pairings.byLocator(locator)
    if (found === undefined || !(await mayClaim(tx, found, accountId))) return undefined
    const { pairing, claim } = await endOverdue(parts, tx, found)
    if (pairing.state === 'waiting') return pairing
    const isOwn = pairing.state === 'claimed' && claim?.accountId === accountId
    return isOwn ? endClaim(tx, pairing, 'given-up') : undefined
  }

  async function open(
    tx: Transaction,
    pairing: StoredPairing,
    by: AccountPrincipal,
    network: string,
  ): Promise<StoredClaim> {
    const now = clock.now()
    const claim: StoredClaim = {
      id: parts.ids('clm'),
      pairingId: pairing.id,
      accountId: by.accountId,
      network,
      state: 'open',
      messageCount: 0,
      messageChars: 0,
      createdAt: now,
      expiresAt: Math.min(now + CLAIM_TTL_MS, pairing.expiresAt),
    }
    await tx.mailbox.clear(pairing.id)
    await tx.claims.insert(claim)
    await move(tx, pairing, { ...pairing, state: 'claimed', claimId: claim.id })
    await tx.events.append({
      accountId: by.accountId,
      at: now,
      type: 'pairing-claimed',
      subject: pairing.id,
      actor: by.accountId,
      data: { claimId: claim.id, hostname: pairing.facts.hostname },
    })
    return claim
  }
}

/** Anyone can claim an unpaired machine. A PIN that a paired machine requested is for its owner only. */
async function mayClaim(tx: Repositories, { ownedMachineId }: StoredPairing, accountId: string): Promise<boolean> {
  return ownedMachineId === null || (await tx.machines.find(accessOf(accountId), ownedMachineId)) !== undefined
}

function presentClaim(pairing: StoredPairing, claim: StoredClaim): Claim {
  return {
    claimId: claim.id,
    pairingId: pairing.id,
    facts: pairing.facts,
    agentPublicKey: pairing.agentPublicKey,
    seenFrom: pairing.seenFrom,
    accountId: claim.accountId,
    expiresAt: wireTime(claim.expiresAt),
  }
}
