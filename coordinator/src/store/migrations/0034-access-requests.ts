import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds access requests from members of an identity provider's group with which a machine is shared. */
export const accessRequests: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('access_requests')
      .addColumn('machine_id', 'text', (c) => c.notNull().references('machines.id').onDelete('cascade'))
      .addColumn('account_id', 'text', (c) => c.notNull().references('accounts.id').onDelete('cascade'))
      .addColumn('asked_at', 'bigint', (c) => c.notNull())
      .addPrimaryKeyConstraint('access_requests_key', ['machine_id', 'account_id'])
      .execute()
    // Used when an account is deleted.
    await db.schema.createIndex('access_requests_by_account').on('access_requests').column('account_id').execute()
  },
}
