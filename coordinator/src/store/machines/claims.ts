import type { Selectable } from 'kysely'
import type { Db } from '../query.ts'
import type { ClaimEnd, ClaimsTable } from '../schema/tables.ts'

/** A signed-in user's claim on a PIN. */
export interface StoredClaim {
  readonly id: string
  readonly pairingId: string
  readonly accountId: string
  /** The claimant's network, for rate-limiting wrong PINs. */
  readonly network: string
  readonly state: 'open' | 'completed' | ClaimEnd
  readonly messageCount: number
  readonly messageChars: number
  readonly createdAt: number
  readonly expiresAt: number
}

/** Queries for claims. */
export function createClaimStore(db: Db) {
  return {
    async insert(claim: StoredClaim): Promise<void> {
      await db.insertInto('claims').values(toRow(claim)).execute()
    },
    async byId(id: string): Promise<StoredClaim | undefined> {
      const row = await db.selectFrom('claims').selectAll().where('id', '=', id).executeTakeFirst()
      return row === undefined ? undefined : fromRow(row)
    },
    async setState(id: string, state: StoredClaim['state']): Promise<void> {
      await db.updateTable('claims').set({ state }).where('id', '=', id).execute()
    },
    async addMessage(id: string, chars: number): Promise<void> {
      await db
        .updateTable('claims')
        .set((eb) => ({
          message_count: eb('message_count', '+', 1),
          message_chars: eb('message_chars', '+', chars),
        }))
        .where('id', '=', id)
        .execute()
    },
    async removeOfAccount(accountId: string): Promise<void> {
      await db.deleteFrom('claims').where('account_id', '=', accountId).execute()
    },
    /** Whether the account has claimed this pairing, now or before. */
    async hasClaimed(accountId: string, pairingId: string): Promise<boolean> {
      const row = await db
        .selectFrom('claims')
        .select('id')
        .where('pairing_id', '=', pairingId)
        .where('account_id', '=', accountId)
        .limit(1)
        .executeTakeFirst()
      return row !== undefined
    },
    /** Claims of an account made after `from` and until `to`, counted up to `limit`. */
    async countBetween(accountId: string, from: number, to: number, limit: number): Promise<number> {
      const rows = await db
        .selectFrom('claims')
        .select('id')
        .where('account_id', '=', accountId)
        .where('created_at', '>', from)
        .where('created_at', '<=', to)
        .limit(limit)
        .execute()
      return rows.length
    },
  }
}

function toRow(claim: StoredClaim): Selectable<ClaimsTable> {
  return {
    id: claim.id,
    pairing_id: claim.pairingId,
    account_id: claim.accountId,
    network: claim.network,
    state: claim.state,
    message_count: claim.messageCount,
    message_chars: claim.messageChars,
    created_at: claim.createdAt,
    expires_at: claim.expiresAt,
  }
}

function fromRow(row: Selectable<ClaimsTable>): StoredClaim {
  return {
    id: row.id,
    pairingId: row.pairing_id,
    accountId: row.account_id,
    network: row.network,
    state: row.state,
    messageCount: row.message_count,
    messageChars: row.message_chars,
    createdAt: row.created_at,
    expiresAt: row.expires_at,
  }
}
