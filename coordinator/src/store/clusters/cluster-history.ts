import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { MAX_HISTORY_HOURS, type UsagePoint } from '@muster/protocol/wire/clusters/usage.ts'
import type { Db } from '../query.ts'

/** A point without its time. */
export type StoredPoint = Omit<UsagePoint, 'at'>

/** The usage of one cluster in one cloud at one time. */
export interface StoredUse {
  readonly cloud: string
  /** Epoch milliseconds, a whole minute. */
  readonly at: number
  readonly point: StoredPoint
}

const KEPT_MS = MAX_HISTORY_HOURS * 60 * MINUTE_MS

/** Queries for clusters' actual and desired machine counts over time. */
export function createClusterHistoryStore(db: Db) {
  /** The last earlier point gives the state at `from`. */
  const lastBefore = (clusterId: string, from: number) =>
    db
      .selectFrom('cluster_history')
      .select((eb) => ['cloud', eb.fn.max('at').as('at')])
      .where('cluster_id', '=', clusterId)
      .where('at', '<=', from)
      .groupBy('cloud')
      .execute()
  return {
    /** Adds a point, which replaces the one of the same minute, and drops what is older than a week. The cluster must exist. */
    async add(clusterId: string, cloud: string, at: number, point: StoredPoint): Promise<void> {
      const minute = at - (at % MINUTE_MS)
      const text = JSON.stringify(point)
      await db
        .insertInto('cluster_history')
        .values({ cluster_id: clusterId, cloud, at: minute, point: text })
        .onConflict((conflict) => conflict.columns(['cluster_id', 'cloud', 'at']).doUpdateSet({ point: text }))
        .execute()
      const first = (await lastBefore(clusterId, minute - KEPT_MS)).find((one) => one.cloud === cloud)
      if (first === undefined) return
      await db
        .deleteFrom('cluster_history')
        .where('cluster_id', '=', clusterId)
        .where('cloud', '=', cloud)
        .where('at', '<', Number(first.at))
        .execute()
    },
    /** Returns the points in order, starting with each cloud's last point before `from`. */
    async since(clusterId: string, from: number): Promise<readonly StoredUse[]> {
      const starts = new Map((await lastBefore(clusterId, from)).map(({ cloud, at }) => [cloud, Number(at)]))
      const rows = await db
        .selectFrom('cluster_history')
        .select(['cloud', 'at', 'point'])
        .where('cluster_id', '=', clusterId)
        .where('at', '>=', Math.min(from, ...starts.values()))
        .orderBy('at')
        .execute()
      return rows
        .filter(({ cloud, at }) => at >= (starts.get(cloud) ?? from))
        .map(({ cloud, at, point }) => ({ cloud, at, point: JSON.parse(point) }))
    },
  }
}
