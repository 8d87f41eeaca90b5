import type { CloudAccess } from '@muster/protocol/wire/cloud-access.ts'
import type { OwnershipTransfer } from '@muster/protocol/wire/machine-access.ts'
import { prepareQuery } from './prepared-query.ts'
import type { Db } from './query.ts'

/** Who may use a cloud, as one of its owner's clients has signed it. */
export interface StoredCloudAccess {
  readonly statement: string
  /** What the statement says. */
  readonly list: CloudAccess
  /** The last one, if an agent has to believe it. */
  readonly handOver: CloudHandOver | null
}

/** By which an agent believes that its cloud has another owner. It is kept, since an agent may lose what it has written down. */
export interface CloudHandOver extends OwnershipTransfer {
  /** Account of the former one. */
  readonly from: string
  /** Whether the agent has named the new owner since. */
  readonly isFollowed: boolean
}

/** What somebody does not want of a cloud: to use it, or to become its owner. */
export type DeclinedRight = 'use' | 'own'

/** Somebody who does not want what the owner of a cloud offers. */
export interface DeclinedCloud {
  readonly accountId: string
  readonly right: DeclinedRight
}

/** The newest list of each cloud, and who wants nothing of it. */
export interface CloudAccessStore {
  of(cloudId: string): Promise<StoredCloudAccess | undefined>
  /** The statement, if it is above a version. */
  after(cloudId: string, version: number): Promise<string | undefined>
  /** Takes the place of the version before. */
  set(access: StoredCloudAccess): Promise<void>
  declined(cloudId: string): Promise<readonly DeclinedCloud[]>
  decline(cloudId: string, declined: DeclinedCloud): Promise<void>
  forgetDeclined(cloudId: string, declined: DeclinedCloud): Promise<void>
}

/** Creates the queries. */
export function createCloudAccessStore(db: Db): CloudAccessStore {
  const after = prepareQuery(db, (cloudId: string, version: number) =>
    db.selectFrom('cloud_access').select('statement').where('cloud_id', '=', cloudId).where('version', '>', version),
  )
  const of = prepareQuery(db, (cloudId: string) =>
    db.selectFrom('cloud_access').select(['statement', 'list', 'hand_over']).where('cloud_id', '=', cloudId),
  )
  const declined = prepareQuery(db, (cloudId: string) =>
    db
      .selectFrom('declined_clouds')
      .select(['account_id as accountId', 'granted as right'])
      .where('cloud_id', '=', cloudId)
      .orderBy('account_id'),
  )
  return {
    declined,
    async decline(cloudId, { accountId, right }) {
      const row = { cloud_id: cloudId, account_id: accountId, granted: right }
      await db
        .insertInto('declined_clouds')
        .values(row)
        .onConflict((conflict) => conflict.doNothing())
        .execute()
    },
    async forgetDeclined(cloudId, { accountId, right }) {
      const query = db.deleteFrom('declined_clouds').where('cloud_id', '=', cloudId).where('account_id', '=', accountId)
      await query.where('granted', '=', right).execute()
    },
    async of(cloudId) {
      const row = (await of(cloudId))[0]
      if (row === undefined) return undefined
      const handOver = row.hand_over === null ? null : JSON.parse(row.hand_over)
      return { statement: row.statement, list: JSON.parse(row.list), handOver }
    },
    after: async (cloudId, version) => (await after(cloudId, version))[0]?.statement,
    async set({ statement, list, handOver }) {
      const told = handOver === null ? null : JSON.stringify(handOver)
      const values = { version: list.version, statement, list: JSON.stringify(list), hand_over: told }
      await db
        .insertInto('cloud_access')
        .values({ cloud_id: list.cloudId, ...values })
        .onConflict((conflict) => conflict.column('cloud_id').doUpdateSet(values))
        .execute()
    },
  }
}
