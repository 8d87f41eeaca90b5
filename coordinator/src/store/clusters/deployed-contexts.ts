import type { Db } from '../query.ts'
import type { DeployedCloudKey } from './deployed-clouds.ts'

/** A version of a context. */
export interface ContextVersionKey {
  readonly id: string
  readonly version: number
}

/** Machines with one version of a context, in one cloud of one cluster. */
export interface DeployedContext extends ContextVersionKey {
  readonly machines: number
}

/**
 * Queries for machine counts by context version. They are stored separately because full reports are too large to scan.
 */
export function createDeployedContextStore(db: Db) {
  return {
    /** Replaces the counts for this cluster and cloud. */
    async set({ clusterId, cloudId }: DeployedCloudKey, contexts: readonly DeployedContext[]): Promise<void> {
      const query = db.deleteFrom('deployed_contexts').where('cluster_id', '=', clusterId)
      await query.where('cloud_id', '=', cloudId).execute()
      if (contexts.length === 0) return
      const row = { cluster_id: clusterId, cloud_id: cloudId }
      const rows = contexts.map(({ id, ...counts }) => ({ ...row, context_id: id, ...counts }))
      await db.insertInto('deployed_contexts').values(rows).execute()
    },
  }
}
