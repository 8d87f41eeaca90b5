import type { CloudAccess } from '@muster/protocol/wire/clusters/cloud-access.ts'
import { prepareQuery } from '../database/prepared-query.ts'
import type { Db } from '../query.ts'

/** A cloud's access list, signed by one of the owner's clients. */
export interface StoredCloudAccess {
  readonly statement: string
  /** The decoded statement. */
  readonly list: CloudAccess
}

/** Queries for each cloud's latest access list and the accounts that have declined access. */
export function createCloudAccessStore(db: Db) {
  const after = prepareQuery(db, (cloudId: string, version: number) =>
    db.selectFrom('cloud_access').select('statement').where('cloud_id', '=', cloudId).where('version', '>', version),
  )
  const of = prepareQuery(db, (cloudId: string) =>
    db.selectFrom('cloud_access').select(['statement', 'list']).where('cloud_id', '=', cloudId),
  )
  const declined = prepareQuery(db, (cloudId: string) =>
    db.selectFrom('declined_clouds').select('account_id').where('cloud_id', '=', cloudId).orderBy('account_id'),
  )
  return {
    declined: async (cloudId: string): Promise<readonly string[]> =>
      (await declined(cloudId)).map((row) => row.account_id),
    async decline(cloudId: string, accountId: string): Promise<void> {
      const row = { cloud_id: cloudId, account_id: accountId }
      await db
        .insertInto('declined_clouds')
        .values(row)
        .onConflict((conflict) => conflict.doNothing())
        .execute()
    },
    async forgetDeclined(cloudId: string, accountId: string): Promise<void> {
      await db
        .deleteFrom('declined_clouds')
        .where('cloud_id', '=', cloudId)
        .where('account_id', '=', accountId)
        .execute()
    },
    async of(cloudId: string): Promise<StoredCloudAccess | undefined> {
      const row = (await of(cloudId))[0]
      if (row === undefined) return undefined
      return { statement: row.statement, list: JSON.parse(row.list) }
    },
    /** Returns the statement if it is newer than `version`. */
    after: async (cloudId: string, version: number): Promise<string | undefined> =>
      (await after(cloudId, version))[0]?.statement,
    /** Replaces the previous version. */
    async set({ statement, list }: StoredCloudAccess): Promise<void> {
      const values = { version: list.version, statement, list: JSON.stringify(list) }
      await db
        .insertInto('cloud_access')
        .values({ cloud_id: list.cloudId, ...values })
        .onConflict((conflict) => conflict.column('cloud_id').doUpdateSet(values))
        .execute()
    },
  }
}
