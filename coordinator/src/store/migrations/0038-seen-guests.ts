import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the guest list version that each machine has seen, which can be ahead of a store restored from backup. */
export const seenGuests: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .alterTable('machines')
      .addColumn('access_seen', 'bigint', (c) => c.notNull().defaultTo(0))
      .execute()
  },
}
