import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the time at which the owner paused a cluster. */
export const pausedClusters: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema.alterTable('deployments').addColumn('paused_at', 'bigint').execute()
  },
}
