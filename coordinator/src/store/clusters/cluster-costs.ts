import type { CloudDayCosts, DayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import type { Db } from '../query.ts'

/** Days retained per cluster and cloud: a year plus a month. */
const MAX_DAYS = 400

/** Queries for clusters' machine time and cost, as reported by their agents. */
export function createClusterCostStore(db: Db) {
  return {
    /**
     * Replaces these days and drops the oldest. The cluster must exist.
     *
     * @param cloud - the cloud's name in the definition
     */
    async save(clusterId: string, cloud: string, days: readonly DayCosts[]): Promise<void> {
      const rows = days.map(({ day, services }) => ({
        ...{ cluster_id: clusterId, day, cloud },
        services: JSON.stringify(services),
      }))
      if (rows.length === 0) return
      await db
        .insertInto('cluster_costs')
        .values(rows)
        .onConflict((conflict) =>
          conflict
            .columns(['cluster_id', 'day', 'cloud'])
            .doUpdateSet((eb) => ({ services: eb.ref('excluded.services') })),
        )
        .execute()
      const mine = db.selectFrom('cluster_costs').where('cluster_id', '=', clusterId).where('cloud', '=', cloud)
      const oldest = await mine.select('day').orderBy('day', 'desc').offset(MAX_DAYS).limit(1).executeTakeFirst()
      if (oldest === undefined) return
      await db
        .deleteFrom('cluster_costs')
        .where('cluster_id', '=', clusterId)
        .where('cloud', '=', cloud)
        .where('day', '<=', oldest.day)
        .execute()
    },
    /** Returns the costs from `day` on, oldest first. */
    async since(clusterId: string, day: string): Promise<readonly CloudDayCosts[]> {
      const rows = await db
        .selectFrom('cluster_costs')
        .select(['day', 'cloud', 'services'])
        .where('cluster_id', '=', clusterId)
        .where('day', '>=', day)
        .orderBy('day')
        .orderBy('cloud')
        .execute()
      return rows.map(({ services, ...row }) => ({ ...row, services: JSON.parse(services) }))
    },
  }
}
