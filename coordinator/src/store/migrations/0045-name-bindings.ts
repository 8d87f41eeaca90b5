import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the names that stay bound to one id. */
export const nameBindings: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('name_bindings')
      .addColumn('scope', 'text', (c) => c.notNull())
      .addColumn('name', 'text', (c) => c.notNull())
      .addColumn('id', 'text', (c) => c.notNull())
      .addPrimaryKeyConstraint('name_bindings_key', ['scope', 'name'])
      .execute()
  },
}
