import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds one week of clusters' actual and desired machine counts. */
export const clusterHistory: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('cluster_history')
      .addColumn('cluster_id', 'text', (column) => column.notNull().references('clusters.id').onDelete('cascade'))
      .addColumn('cloud', 'text', (column) => column.notNull())
      .addColumn('at', 'bigint', (column) => column.notNull())
      .addColumn('point', 'text', (column) => column.notNull())
      .addPrimaryKeyConstraint('cluster_history_key', ['cluster_id', 'cloud', 'at'])
      .execute()
  },
}
