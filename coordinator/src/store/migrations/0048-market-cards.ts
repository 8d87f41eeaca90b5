import { type Kysely, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds a title, a category and an icon to market entries. */
export const marketCards: Migration = {
  async up(db: Kysely<unknown>) {
    for (const [column, value] of Object.entries({ title: '', category: 'other', icon: 'package' })) {
      await db.schema
        .alterTable('market_entries')
        .addColumn(column, 'text', (c) => c.notNull().defaultTo(value))
        .execute()
    }
    await sql`update market_entries set title = name`.execute(db)
  },
}
