import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds declined cloud shares and transfers. */
export const declinedClouds: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('declined_clouds')
      .addColumn('cloud_id', 'text', (c) => c.notNull().references('clouds.id').onDelete('cascade'))
      .addColumn('account_id', 'text', (c) => c.notNull().references('accounts.id').onDelete('cascade'))
      .addPrimaryKeyConstraint('declined_clouds_key', ['cloud_id', 'account_id'])
      .execute()
    // Used when an account is deleted.
    await db.schema.createIndex('declined_clouds_by_account').on('declined_clouds').column('account_id').execute()
  },
}
