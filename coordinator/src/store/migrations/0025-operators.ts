import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds operators. */
export const operators: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('operators')
      .addColumn('account_id', 'text', (c) => c.primaryKey().references('accounts.id'))
      .addColumn('basis', 'text', (c) => c.notNull())
      .addColumn('proven_at', 'bigint')
      .execute()
  },
}
