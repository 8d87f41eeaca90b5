import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the context version that each copy was made from. */
export const origins: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('context_origins')
      .addColumn('context_id', 'text', (c) => c.primaryKey().references('contexts.id').onDelete('cascade'))
      .addColumn('origin_id', 'text', (c) => c.notNull())
      .addColumn('name', 'text', (c) => c.notNull())
      .addColumn('version', 'bigint', (c) => c.notNull())
      .execute()
  },
}
