import type { OperatorBasis } from '@muster/protocol/wire/coordinator/administration.ts'
import type { Db } from '../query.ts'

/** An account that operates the coordinator. */
export interface StoredOperator {
  readonly accountId: string
  readonly basis: OperatorBasis
  /** When an identity provider last asserted the role; null if none has. */
  readonly provenAt: number | null
}

/** Queries for operators, of which there are only a few. */
export function createOperatorStore(db: Db) {
  return {
    all: (): Promise<readonly StoredOperator[]> =>
      db.selectFrom('operators').select(['account_id as accountId', 'basis', 'proven_at as provenAt']).execute(),
    /** Grants the role, or updates its basis. */
    async set({ accountId, basis, provenAt }: StoredOperator): Promise<void> {
      const changed = { basis, proven_at: provenAt }
      await db
        .insertInto('operators')
        .values({ account_id: accountId, ...changed })
        .onConflict((conflict) => conflict.column('account_id').doUpdateSet(changed))
        .execute()
    },
    async remove(accountId: string): Promise<void> {
      await db.deleteFrom('operators').where('account_id', '=', accountId).execute()
    },
  }
}
