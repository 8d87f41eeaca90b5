import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds provider identities, and when each account and session last authenticated. */
export const providerIdentities: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema.alterTable('identities').addColumn('id', 'text').execute()
    await db.schema.alterTable('identities').addColumn('name', 'text').execute()
    await db.schema.alterTable('identities').addColumn('linked_at', 'bigint').execute()
    await db.schema.alterTable('identities').addColumn('groups_missing_at', 'bigint').execute()
    await db.schema.alterTable('accounts').addColumn('proven_at', 'bigint').execute()
    await db.schema.alterTable('sessions').addColumn('confirmed_at', 'bigint').execute()
  },
}
