import { sql } from 'kysely'
import { prepareQuery } from '../database/prepared-query.ts'
import type { Db } from '../query.ts'

/** Estimated overhead of a row with its note and indexes, so that many tiny versions also count toward the quota. */
const ROW_BYTES = 1024

/** Queries for accounts' storage usage. */
export function createStoredBytesStore(db: Db) {
  const kept = prepareQuery(db, (accountId: string) =>
    db
      .selectFrom('context_versions')
      .innerJoin('contexts', 'contexts.id', 'context_versions.context_id')
      .select((eb) => [eb.fn.sum<number | null>('size_bytes').as('bytes'), eb.fn.countAll<number>().as('rows')])
      .where('owner_id', '=', accountId)
      .unionAll(
        db
          .selectFrom('cluster_definitions')
          .innerJoin('clusters', 'clusters.id', 'cluster_definitions.cluster_id')
          .select((eb) => [eb.fn.sum<number | null>('size_bytes').as('bytes'), eb.fn.countAll<number>().as('rows')])
          .where('owner_id', '=', accountId),
      )
      .unionAll(
        db
          .selectFrom('signed_definitions')
          .innerJoin('clusters', 'clusters.id', 'signed_definitions.cluster_id')
          .select((eb) => [eb.fn.sum<number | null>('size_bytes').as('bytes'), eb.fn.countAll<number>().as('rows')])
          .where('owner_id', '=', accountId),
      )
      .unionAll(
        db
          .selectFrom('deployments')
          .select((eb) => [eb.fn.sum<number | null>('size_bytes').as('bytes'), eb.fn.countAll<number>().as('rows')])
          .where('owner_id', '=', accountId),
      )
      .unionAll(
        db
          .selectFrom('market_entries')
          .select((eb) => [eb.fn.sum<number | null>('size_bytes').as('bytes'), eb.fn.countAll<number>().as('rows')])
          .where('owner_id', '=', accountId),
      )
      .unionAll(
        db
          .selectFrom('cloud_access')
          .innerJoin('clouds', 'clouds.id', 'cloud_access.cloud_id')
          .select((eb) => [
            sql<number | null>`sum(2 * octet_length(statement))`.as('bytes'),
            eb.fn.countAll<number>().as('rows'),
          ])
          .where('owner_id', '=', accountId),
      ),
  )
  return {
    /**
     * Returns the total size of an account's context versions, market listings, cluster definitions, deployments and
     * access lists.
     */
    async kept(accountId: string): Promise<number> {
      return (await kept(accountId)).reduce(
        (sum, { bytes, rows }) => sum + Number(bytes ?? 0) + Number(rows) * ROW_BYTES,
        0,
      )
    },
    /** Characters in the mailboxes of an account's claims. */
    async inMailboxes(accountId: string): Promise<number> {
      const row = await db
        .selectFrom('claims')
        .select((eb) => eb.fn.sum<number | null>('message_chars').as('chars'))
        .where('account_id', '=', accountId)
        .where('state', 'in', ['open', 'completed'])
        .executeTakeFirstOrThrow()
      return Number(row.chars ?? 0)
    },
  }
}
