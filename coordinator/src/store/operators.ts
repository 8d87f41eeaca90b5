import type { OperatorBasis } from '@muster/protocol/wire/administration.ts'
import type { Db } from './query.ts'

/** An account that operates the coordinator. */
export interface StoredOperator {
  readonly accountId: string
  readonly basis: OperatorBasis
  /** When its identity provider has last said so; null when it never has. */
  readonly provenAt: number | null
}

/** The operators: a handful. */
export interface OperatorStore {
  all(): Promise<readonly StoredOperator[]>
  /** Makes an account one, or notes why it is one now. */
  set(operator: StoredOperator): Promise<void>
  remove(accountId: string): Promise<void>
}

/** Creates the queries of the operators. */
export function createOperatorStore(db: Db): OperatorStore {
  return {
    all: () =>
      db.selectFrom('operators').select(['account_id as accountId', 'basis', 'proven_at as provenAt']).execute(),
    async set({ accountId, basis, provenAt }) {
      const changed = { basis, proven_at: provenAt }
      await db
        .insertInto('operators')
        .values({ account_id: accountId, ...changed })
        .onConflict((conflict) => conflict.column('account_id').doUpdateSet(changed))
        .execute()
    },
    async remove(accountId) {
      await db.deleteFrom('operators').where('account_id', '=', accountId).execute()
    },
  }
}
