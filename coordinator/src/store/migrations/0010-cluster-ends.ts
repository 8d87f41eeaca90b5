import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds a deployment's end time, so that the sweeper can find expired clusters. */
export const clusterEnds: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema.alterTable('deployments').addColumn('ends_at', 'bigint').execute()
    await db.schema.createIndex('deployments_by_end').on('deployments').columns(['state', 'ends_at']).execute()
  },
}
