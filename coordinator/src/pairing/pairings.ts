import {
  type CompletedPairing,
  type IssuedPairing,
  type NewPairing,
  PIN_TTL_MS,
  type RejectClaim,
} from '@muster/protocol/wire/machines/pairings.ts'
import { networkOf } from '../address.ts'
import { ApiError, slowDown } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import { requireDiskSpace } from '../storage-quota.ts'
import type { StoredMachine } from '../store/machines/machines.ts'
import type { StoredPairing } from '../store/machines/pairings.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { hashToken, issueToken } from '../token.ts'
import { wireTime } from '../wire-time.ts'
import { adoptMachine } from './adopt-machine.ts'
import { evictForNewcomer, slowPairings } from './capacity.ts'
import { wrongTryBuckets } from './claims.ts'
import { endClaim, endOverdue, endPairing, MAILBOX_TTL_MS, move } from './expiry.ts'
import { randomLetters } from './locator.ts'

/** Attempts to find a free locator. With 10,000 of 160,000 in use, all 20 fail once in 10^24. */
const LOCATOR_DRAWS = 20

/** The agent's side of pairings. */
export interface Pairings {
  /**
   * Issues a PIN.
   *
   * @param machine - the paired machine that requests it, if any; only its owner can then claim the PIN
   * @throws {ApiError} slow-down if too many PINs are live
   */
  issue(input: NewPairing, address: string, machine?: StoredMachine): Promise<IssuedPairing>
  /** Invalidates the PIN. An ended or completed pairing is left unchanged. */
  burn(pairing: StoredPairing): Promise<void>
  /** @throws {ApiError} claim-ended */
  reject(pairing: StoredPairing, rejection: RejectClaim): Promise<void>
  /** @throws {ApiError} claim-ended, too-many */
  complete(pairing: StoredPairing, claimId: string): Promise<CompletedPairing>
}

/** Upper bound for the size of a pairing row. */
const PAIRING_BYTES = 4096

/** Creates the agent's side of pairings. */
export function createPairings(parts: Parts): Pairings {
  const { store, clock, ids, random, metrics, rateLimits } = parts

  return {
    async issue(input, address, machine) {
      const agentToken = issueToken('msa', random)
      const now = clock.now()
      const pairing = {
        id: ids('pair'),
        state: 'waiting' as const,
        agentTokenHash: hashToken(agentToken),
        agentPublicKey: input.agentPublicKey,
        facts: input.facts,
        seenFrom: address,
        network: networkOf(address),
        claimId: null,
        machineId: null,
        nextSequence: 1,
        ownedMachineId: machine?.id ?? null,
        createdAt: now,
        expiresAt: now + PIN_TTL_MS,
      }
      await slowPairings(parts, pairing)
      const locator = await store.write(async (tx) => {
        await evictForNewcomer(parts, tx, pairing)
        requireDiskSpace(parts, PAIRING_BYTES)
        return insertWithLocator(tx, pairing)
      })
      metrics.pairing('issued')
      return {
        pairingId: pairing.id,
        locator,
        agentToken,
        expiresAt: wireTime(pairing.expiresAt),
        verificationUrl: `${parts.publicUrl().replace(/^https:\/\//, '')}/pair`,
      }
    },

    async burn({ id }) {
      await store.write(async (tx) => {
        const view = await endOverdue(parts, tx, await current(tx, id))
        if (view.pairing.state !== 'waiting' && view.pairing.state !== 'claimed') return
        await endPairing(parts, tx, view, 'burned')
        metrics.pairing('burned')
      })
    },

    async reject({ id }, { claimId, reason }) {
      await store.write(async (tx) => {
        const { pairing, claim } = await endOverdue(parts, tx, await current(tx, id))
        if (claim === undefined || claim.id !== claimId || pairing.state !== 'claimed') {
          const earlier = await tx.claims.byId(claimId)
          if (earlier?.pairingId === id && earlier.state === reason) return
          throw new ApiError('claim-ended')
        }
        await endClaim(tx, pairing, reason)
        if (reason === 'wrong-pin')
          await rateLimits.count(tx, wrongTryBuckets(parts, claim.accountId, claim.network).all)
        metrics.pairing(reason === 'wrong-pin' ? 'wrong-pin' : 'rejected')
        await tx.events.append({
          accountId: claim.accountId,
          at: clock.now(),
          type: 'pairing-rejected',
          subject: id,
          actor: id,
          data: { claimId, reason },
        })
      })
    },

    complete: ({ id }, claimId) => store.write(async (tx) => complete(tx, await current(tx, id), claimId)),
  }

  async function insertWithLocator(tx: Repositories, pairing: Omit<StoredPairing, 'locator'>): Promise<string> {
    for (let draw = 0; draw < LOCATOR_DRAWS; draw += 1) {
      const locator = randomLetters(4, random)
      if (await tx.pairings.insert({ ...pairing, locator })) return locator
    }
    throw slowDown(60_000, 'Too many machines are waiting to be paired.')
  }

  async function complete(tx: Transaction, stale: StoredPairing, claimId: string): Promise<CompletedPairing> {
    const { pairing, claim } = await endOverdue(parts, tx, stale)
    const isRepeated = pairing.state === 'completed'
    if (claim?.id !== claimId || !(isRepeated || pairing.state === 'claimed')) throw new ApiError('claim-ended')
    const owner = await tx.accounts.byId(claim.accountId)
    if (owner === undefined) throw new ApiError('claim-ended')
    const { ownedMachineId } = pairing
    // A machine that already has this owner keeps its token, so a lost response is harmless.
    const { machineId, ...token } =
      ownedMachineId === null ? await adoptMachine(parts, tx, pairing, owner.id) : { machineId: ownedMachineId }
    if (!isRepeated) {
      await tx.claims.setState(claim.id, 'completed')
      const expiresAt = clock.now() + MAILBOX_TTL_MS
      await move(tx, pairing, { ...pairing, state: 'completed', locator: null, machineId, expiresAt })
      metrics.pairing('completed')
      await tx.events.append({
        accountId: owner.id,
        at: clock.now(),
        type: 'pairing-completed',
        subject: pairing.id,
        actor: machineId,
        data: { claimId, machineId },
      })
    }
    return { machineId, ...token, owner: { accountId: owner.id, login: owner.login } }
  }
}

/** Rereads the pairing in this transaction. Its agent has already been authenticated. */
async function current(tx: Repositories, id: string): Promise<StoredPairing> {
  const pairing = await tx.pairings.byId(id)
  if (pairing === undefined) throw new ApiError('not-signed-in')
  return pairing
}
