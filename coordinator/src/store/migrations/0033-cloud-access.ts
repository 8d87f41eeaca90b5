import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds clouds' signed access lists. */
export const cloudAccess: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('cloud_access')
      .addColumn('cloud_id', 'text', (c) => c.primaryKey().references('clouds.id').onDelete('cascade'))
      .addColumn('version', 'bigint', (c) => c.notNull())
      .addColumn('statement', 'text', (c) => c.notNull())
      .addColumn('list', 'text', (c) => c.notNull())
      .addColumn('hand_over', 'text')
      .execute()
  },
}
