import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the definition version that each copied cluster was made from. */
export const clusterOrigins: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('cluster_origins')
      .addColumn('cluster_id', 'text', (c) => c.primaryKey().references('clusters.id').onDelete('cascade'))
      .addColumn('origin_id', 'text', (c) => c.notNull())
      .addColumn('name', 'text', (c) => c.notNull())
      .addColumn('version', 'bigint', (c) => c.notNull())
      .execute()
    await db.schema.createIndex('cluster_origins_by_origin').on('cluster_origins').column('origin_id').execute()
  },
}
