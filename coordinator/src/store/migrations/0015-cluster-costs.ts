import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds clusters' machine time and cost by cloud and day. */
export const clusterCosts: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('cluster_costs')
      .addColumn('cluster_id', 'text', (column) => column.notNull().references('clusters.id').onDelete('cascade'))
      .addColumn('day', 'text', (column) => column.notNull())
      .addColumn('cloud', 'text', (column) => column.notNull())
      .addColumn('services', 'text', (column) => column.notNull())
      .addPrimaryKeyConstraint('cluster_costs_key', ['cluster_id', 'day', 'cloud'])
      .execute()
  },
}
