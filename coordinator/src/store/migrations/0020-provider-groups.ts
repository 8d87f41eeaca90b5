import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds users' identity provider groups as of their last sign-in. */
export const providerGroups: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('provider_groups')
      .addColumn('account_id', 'text', (c) => c.notNull().references('accounts.id').onDelete('cascade'))
      .addColumn('provider', 'text', (c) => c.notNull())
      .addColumn('name', 'text', (c) => c.notNull())
      .addColumn('proven_at', 'bigint', (c) => c.notNull())
      .addPrimaryKeyConstraint('provider_groups_key', ['account_id', 'provider', 'name'])
      .execute()
    await db.schema.createIndex('provider_groups_age').on('provider_groups').column('proven_at').execute()
  },
}
