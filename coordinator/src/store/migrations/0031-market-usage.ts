import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the opt-in to market usage statistics. */
export const marketUsage: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('counted_accounts')
      .addColumn('account_id', 'text', (c) => c.primaryKey().references('accounts.id').onDelete('cascade'))
      .execute()
    await db.schema
      .createIndex('machines_by_context_of_all')
      .on('machines')
      .columns(['context_id', 'owner_id'])
      .execute()
  },
}
