import type { ClusterLogEntry } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Db } from '../query.ts'

/** Log size retained per cluster: about the newest 5000 entries, or fewer if they have long details. */
const MAX_LOG_BYTES = 2_000_000
/** Estimated overhead per entry. */
const ROW_BYTES = 200

/** Narrows down the entries. */
interface LogFilter {
  /** Takes this many of the newest instead of the oldest. */
  readonly last?: number
  readonly before?: number
  readonly machine?: string
  readonly problemsOnly?: boolean
}

/** Queries for the user-facing events that agents report, numbered from 1 per cluster. */
export function createClusterLogStore(db: Db) {
  const lastRow = (clusterId: string) =>
    db
      .selectFrom('cluster_log')
      .select(['number', 'through_bytes'])
      .where('cluster_id', '=', clusterId)
      .orderBy('number', 'desc')
      .limit(1)
      .executeTakeFirst()
  return {
    /** Adds entries, and drops the oldest when there are too many. The cluster must exist. */
    async append(clusterId: string, entries: readonly Omit<ClusterLogEntry, 'number'>[]): Promise<void> {
      const last = await lastRow(clusterId)
      let [number, bytes] = [last?.number ?? 0, last?.through_bytes ?? 0]
      const rows = entries.map((reported) => {
        const entry = JSON.stringify(reported)
        number += 1
        bytes += Buffer.byteLength(entry) + ROW_BYTES
        return { cluster_id: clusterId, number, through_bytes: bytes, entry }
      })
      if (rows.length === 0) return
      await db.insertInto('cluster_log').values(rows).execute()
      await db
        .deleteFrom('cluster_log')
        .where('cluster_id', '=', clusterId)
        .where('through_bytes', '<=', bytes - MAX_LOG_BYTES)
        .execute()
    },
    /** Returns the entries after `number`, oldest first. */
    async after(
      clusterId: string,
      number: number,
      limit: number,
      filter: LogFilter = {},
    ): Promise<readonly ClusterLogEntry[]> {
      const { last, before, machine, problemsOnly } = filter
      const rows = await db
        .selectFrom('cluster_log')
        .select(['number', 'entry'])
        .where('cluster_id', '=', clusterId)
        .where('number', '>', number)
        .$if(before !== undefined, (query) => query.where('number', '<', before ?? 0))
        // No text of an entry can match these, because its quotes are escaped.
        .$if(machine !== undefined, (query) => query.where('entry', 'like', `%"machine":"${machine}"%`))
        .$if(problemsOnly === true, (query) => query.where('entry', 'like', '%"isProblem":true%'))
        .orderBy('number', last === undefined ? 'asc' : 'desc')
        .limit(last ?? limit)
        .execute()
      if (last !== undefined) rows.reverse()
      return rows.map((row): ClusterLogEntry => ({ number: row.number, ...JSON.parse(row.entry) }))
    },
  }
}
