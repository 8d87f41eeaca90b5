import { isCluster } from '@muster/protocol/wire/contexts/market.ts'
import type { Expression, SqlBool } from 'kysely'
import { FAILED_APPLY } from '../accounts/administration.ts'
import type { Db } from '../query.ts'

/** An entry's usage among the users who opted in to statistics. */
export interface EntryUsage {
  /** Distinct users, regardless of their number of machines and clusters. */
  readonly people: number
  readonly machines: number
  /** Machines whose last apply failed. */
  readonly failed: number
}

/** Queries for usage statistics and the opt-in. */
export interface MarketUsageStore {
  isCounted(accountId: string): Promise<boolean>
  setCounted(accountId: string, isCounted: boolean): Promise<void>
  of(entryId: string): Promise<EntryUsage>
}

/** One user's machine counts. */
interface Use {
  readonly person: string
  readonly machines: number
  readonly failed: number
}

/** Creates the queries for usage. */
export function createMarketUsageStore(db: Db): MarketUsageStore {
  /** Paired machines that have the context. */
  const paired = (contextId: string) =>
    db
      .selectFrom('machines')
      .innerJoin('counted_accounts', 'counted_accounts.account_id', 'machines.owner_id')
      .select((eb) => [
        'owner_id as person',
        eb.lit(1).as('machines'),
        eb.case().when('status', 'like', FAILED_APPLY).then(eb.lit(1)).else(eb.lit(0)).end().as('failed'),
      ])
      .where('context_id', '=', contextId)
      .$castTo<Use>()

  /** Deployed clouds as last reported. Written-off clouds are excluded, because their machines may be gone. */
  const clouds = () =>
    db
      .selectFrom('deployed_clouds')
      .innerJoin('deployments', 'deployments.cluster_id', 'deployed_clouds.cluster_id')
      .innerJoin('counted_accounts', 'counted_accounts.account_id', 'deployments.owner_id')
      .where('deployed_clouds.state', '!=', 'forgotten')

  /** Cluster machines that have the context, through any definition. */
  const inClusters = (contextId: string) =>
    clouds()
      .innerJoin('deployed_contexts', (join) =>
        join
          .onRef('deployed_contexts.cluster_id', '=', 'deployed_clouds.cluster_id')
          .onRef('deployed_contexts.cloud_id', '=', 'deployed_clouds.cloud_id'),
      )
      .select(['deployments.owner_id as person', 'deployed_contexts.machines as machines', 'failed'])
      .where('deployed_contexts.context_id', '=', contextId)
      .$castTo<Use>()

  /** Machines of the cluster that was published, and of its copies. */
  const ofDefinition = (clusterId: string) =>
    clouds()
      .select((eb) => [
        'deployments.owner_id as person',
        'machine_count as machines',
        eb
          .selectFrom('deployed_contexts')
          .whereRef('deployed_contexts.cluster_id', '=', 'deployed_clouds.cluster_id')
          .whereRef('deployed_contexts.cloud_id', '=', 'deployed_clouds.cloud_id')
          .select((inner) => inner.fn.coalesce(inner.fn.sum<number>('failed'), inner.lit(0)).as('failed'))
          .as('failed'),
      ])
      .where('machine_count', '>', 0)
      .where((eb) => {
        const copies = eb.selectFrom('cluster_origins').select('cluster_id').where('origin_id', '=', clusterId)
        const isCopy: Expression<SqlBool> = eb('deployed_clouds.cluster_id', 'in', copies)
        return eb.or([eb('deployed_clouds.cluster_id', '=', clusterId), isCopy])
      })
      .$castTo<Use>()

  return {
    async isCounted(accountId) {
      const query = db.selectFrom('counted_accounts').select('account_id').where('account_id', '=', accountId)
      return (await query.executeTakeFirst()) !== undefined
    },
    async setCounted(accountId, isCounted) {
      await (isCounted
        ? db
            .insertInto('counted_accounts')
            .values({ account_id: accountId })
            .onConflict((conflict) => conflict.doNothing())
        : db.deleteFrom('counted_accounts').where('account_id', '=', accountId)
      ).execute()
    },
    async of(entryId) {
      const uses = isCluster({ id: entryId }) ? ofDefinition(entryId) : paired(entryId).unionAll(inClusters(entryId))
      const { people, machines, failed } = await db
        .selectFrom(uses.as('uses'))
        .select((eb) => [
          eb.fn.count<number>('person').distinct().as('people'),
          eb.fn.sum<number | null>('machines').as('machines'),
          eb.fn.sum<number | null>('failed').as('failed'),
        ])
        .executeTakeFirstOrThrow()
      return { people: Number(people), machines: Number(machines ?? 0), failed: Number(failed ?? 0) }
    },
  }
}
