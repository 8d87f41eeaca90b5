import type { MachineFacts, PairingState } from '@muster/protocol/wire/machines/pairings.ts'
import type { Selectable } from 'kysely'
import type { Db } from '../query.ts'
import type { PairingsTable } from '../schema/tables.ts'

/** A stored pairing. Its state may not reflect an expiry yet: see `endOverdue`. */
export interface StoredPairing {
  readonly id: string
  readonly locator: string | null
  readonly state: PairingState
  readonly agentTokenHash: string
  readonly agentPublicKey: string
  readonly facts: MachineFacts
  readonly seenFrom: string
  readonly network: string
  readonly claimId: string | null
  readonly machineId: string | null
  readonly nextSequence: number
  /** The paired machine that requested the PIN, if any. Only its owner can claim the PIN. */
  readonly ownedMachineId: string | null
  readonly createdAt: number
  readonly expiresAt: number
}

/** Queries for pairings. */
export function createPairingStore(db: Db) {
  const one = async (column: 'id' | 'agent_token_hash' | 'locator', value: string) => {
    const row = await db.selectFrom('pairings').selectAll().where(column, '=', value).executeTakeFirst()
    return row === undefined ? undefined : fromRow(row)
  }
  return {
    /** @returns false when the locator is in use */
    async insert(pairing: StoredPairing): Promise<boolean> {
      const result = await db
        .insertInto('pairings')
        .values(toRow(pairing))
        .onConflict((conflict) => conflict.column('locator').doNothing())
        .executeTakeFirst()
      return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
    },
    byId: (id: string): Promise<StoredPairing | undefined> => one('id', id),
    byAgentToken: (hash: string): Promise<StoredPairing | undefined> => one('agent_token_hash', hash),
    byLocator: (locator: string): Promise<StoredPairing | undefined> => one('locator', locator),
    /** Updates a pairing if its state and claim still match `from`. @returns false if they do not */
    async update(pairing: StoredPairing, from: Pick<StoredPairing, 'state' | 'claimId'>): Promise<boolean> {
      const { locator, state, claimId, machineId, expiresAt } = pairing
      const result = await db
        .updateTable('pairings')
        .set({ locator, state, claim_id: claimId, machine_id: machineId, expires_at: expiresAt })
        .where('id', '=', pairing.id)
        .where('state', '=', from.state)
        .where('claim_id', 'is not distinct from', from.claimId)
        .executeTakeFirst()
      return result.numUpdatedRows > 0n
    },
    /** Pairings whose current or last claim is of this account. */
    async claimedBy(accountId: string): Promise<readonly StoredPairing[]> {
      const rows = await db
        .selectFrom('pairings')
        .innerJoin('claims', 'claims.id', 'pairings.claim_id')
        .selectAll('pairings')
        .where('claims.account_id', '=', accountId)
        .execute()
      return rows.map(fromRow)
    },
    /** Removes a pairing with its claims and messages. */
    async remove(id: string): Promise<void> {
      await db.deleteFrom('pairings').where('id', '=', id).execute()
    },
    /** Takes the next message number. */
    async takeSequence(id: string): Promise<number> {
      const row = await db
        .updateTable('pairings')
        .set((eb) => ({ next_sequence: eb('next_sequence', '+', 1) }))
        .where('id', '=', id)
        .returning('next_sequence')
        .executeTakeFirstOrThrow()
      return row.next_sequence - 1
    },
    /** Live pairings, of one network when given, counted up to `limit`. */
    async countLive(limit: number, network?: string): Promise<number> {
      let query = db.selectFrom('pairings').select('id').where('locator', 'is not', null)
      if (network !== undefined) query = query.where('network', '=', network)
      return (await query.limit(limit).execute()).length
    },
    /** The network with the most live pairings; none when there are none. */
    async fullestNetwork(): Promise<readonly string[]> {
      const row = await db
        .selectFrom('pairings')
        .select('network')
        .where('locator', 'is not', null)
        .groupBy('network')
        .orderBy((eb) => eb.fn.countAll(), 'desc')
        .limit(1)
        .executeTakeFirst()
      return row === undefined ? [] : [row.network]
    },
    /** Pairings of these networks that nobody has claimed, oldest first. */
    waitingIn: (networks: readonly string[]): Promise<readonly Pick<StoredPairing, 'id' | 'network' | 'seenFrom'>[]> =>
      db
        .selectFrom('pairings')
        .select(['id', 'network', 'seen_from as seenFrom'])
        .where('state', '=', 'waiting')
        .where('network', 'in', [...networks])
        .orderBy('id')
        .execute(),
    /** Pairings of a network made after `from` and until `to`, counted up to `limit`. */
    async countMadeBetween(network: string, from: number, to: number, limit: number): Promise<number> {
      const query = db
        .selectFrom('pairings')
        .select('id')
        .where('network', '=', network)
        .where('created_at', '>', from)
        .where('created_at', '<=', to)
      return (await query.limit(limit).execute()).length
    },
    /** Returns the live pairings whose PIN or claim has expired. */
    async overdue(now: number, limit: number): Promise<readonly StoredPairing[]> {
      const rows = await db
        .selectFrom('pairings')
        .leftJoin('claims', 'claims.id', 'pairings.claim_id')
        .selectAll('pairings')
        .where('pairings.state', 'in', ['waiting', 'claimed'])
        .where((eb) =>
          eb.or([
            eb('pairings.expires_at', '<=', now),
            eb.and([eb('pairings.state', '=', 'claimed'), eb('claims.expires_at', '<=', now)]),
          ]),
        )
        .orderBy('pairings.id')
        .limit(limit)
        .execute()
      return rows.map(fromRow)
    },
    /** Deletes pairings in this state that have ended by `at`, with claims and messages. */
    async deleteEnded(state: PairingState, at: number): Promise<number> {
      const removed = await db
        .deleteFrom('pairings')
        .where('state', '=', state)
        .where('expires_at', '<=', at)
        .executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
  }
}

function toRow(pairing: StoredPairing): Selectable<PairingsTable> {
  return {
    id: pairing.id,
    locator: pairing.locator,
    state: pairing.state,
    agent_token_hash: pairing.agentTokenHash,
    agent_public_key: pairing.agentPublicKey,
    facts: JSON.stringify(pairing.facts),
    seen_from: pairing.seenFrom,
    network: pairing.network,
    claim_id: pairing.claimId,
    machine_id: pairing.machineId,
    next_sequence: pairing.nextSequence,
    owned_machine_id: pairing.ownedMachineId,
    created_at: pairing.createdAt,
    expires_at: pairing.expiresAt,
  }
}

function fromRow(row: Selectable<PairingsTable>): StoredPairing {
  return {
    id: row.id,
    locator: row.locator,
    state: row.state,
    agentTokenHash: row.agent_token_hash,
    agentPublicKey: row.agent_public_key,
    facts: JSON.parse(row.facts),
    seenFrom: row.seen_from,
    network: row.network,
    claimId: row.claim_id,
    machineId: row.machine_id,
    nextSequence: row.next_sequence,
    ownedMachineId: row.owned_machine_id,
    createdAt: row.created_at,
    expiresAt: row.expires_at,
  }
}
