import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the time at which an operator suspended an account. */
export const suspendedAccounts: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema.alterTable('accounts').addColumn('suspended_at', 'bigint').execute()
  },
}
