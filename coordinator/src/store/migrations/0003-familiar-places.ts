import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the locations where users have signed in before, which are exempt from shared rate limits. */
export const knownLocations: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('familiar_places')
      .addColumn('account_id', 'text', (c) => c.notNull().references('accounts.id').onDelete('cascade'))
      .addColumn('place', 'text', (c) => c.notNull())
      .addColumn('seen_at', 'bigint', (c) => c.notNull())
      .addPrimaryKeyConstraint('familiar_places_key', ['account_id', 'place'])
      .execute()
    await db.schema.createIndex('familiar_places_age').on('familiar_places').column('seen_at').execute()
  },
}
