import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the co-administrators that each cluster's signed definition lists. */
export const clusterAdministrators: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('cluster_administrators')
      .addColumn('cluster_id', 'text', (c) => c.notNull().references('clusters.id').onDelete('cascade'))
      .addColumn('account_id', 'text', (c) => c.notNull().references('accounts.id').onDelete('cascade'))
      .addPrimaryKeyConstraint('cluster_administrators_key', ['cluster_id', 'account_id'])
      .execute()
    await db.schema
      .createIndex('cluster_administrators_by_account')
      .on('cluster_administrators')
      .column('account_id')
      .execute()
  },
}
