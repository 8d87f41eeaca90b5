import type { CloudAccess } from '@muster/protocol/wire/clusters/cloud-access.ts'
import type { OwnershipTransfer } from '@muster/protocol/wire/machines/machine-access.ts'
import { prepareQuery } from '../database/prepared-query.ts'
import type { Db } from '../query.ts'

/** A cloud's access list, signed by one of the owner's clients. */
export interface StoredCloudAccess {
  readonly statement: string
  /** The decoded statement. */
  readonly list: CloudAccess
  /** The latest ownership transfer, if an agent needs proof of it. */
  readonly transfer: CloudTransfer | null
}

/** Proof for an agent that its cloud has a new owner. It is retained in case the agent loses its state. */
export interface CloudTransfer extends OwnershipTransfer {
  /** The previous owner's account id. */
  readonly from: string
  /** Whether the agent has since reported the new owner. */
  readonly isFollowed: boolean
}

/** A right to a cloud that can be declined: use or ownership. */
export type DeclinedRight = 'use' | 'own'

/** A right to a cloud that a user has declined. */
export interface DeclinedCloud {
  readonly accountId: string
  readonly right: DeclinedRight
}

/** Queries for each cloud's latest access list and declined rights. */
export interface CloudAccessStore {
  of(cloudId: string): Promise<StoredCloudAccess | undefined>
  /** Returns the statement if it is newer than `version`. */
  after(cloudId: string, version: number): Promise<string | undefined>
  /** Replaces the previous version. */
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
    db.selectFrom('cloud_access').select(['statement', 'list', 'transfer']).where('cloud_id', '=', cloudId),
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
      const transfer = row.transfer === null ? null : JSON.parse(row.transfer)
      return { statement: row.statement, list: JSON.parse(row.list), transfer }
    },
    after: async (cloudId, version) => (await after(cloudId, version))[0]?.statement,
    async set({ statement, list, transfer }) {
      const json = transfer === null ? null : JSON.stringify(transfer)
      const values = { version: list.version, statement, list: JSON.stringify(list), transfer: json }
      await db
        .insertInto('cloud_access')
        .values({ cloud_id: list.cloudId, ...values })
        .onConflict((conflict) => conflict.column('cloud_id').doUpdateSet(values))
        .execute()
    },
  }
}
