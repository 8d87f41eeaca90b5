import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds shares. */
export const shares: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('shares')
      .addColumn('thing_id', 'text', (c) => c.notNull())
      .addColumn('audience', 'text', (c) => c.notNull())
      .addColumn('granted', 'text', (c) => c.notNull())
      .addColumn('shared_at', 'bigint', (c) => c.notNull())
      .addPrimaryKeyConstraint('shares_key', ['thing_id', 'audience'])
      .execute()
    await db.schema
      .createIndex('shares_by_audience')
      .on('shares')
      .columns(['audience', 'granted', 'thing_id'])
      .execute()
  },
}
