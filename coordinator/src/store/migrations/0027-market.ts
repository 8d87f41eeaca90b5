import { type Kysely, SqliteAdapter, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the market and its search index. */
export const market: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('market_entries')
      .addColumn('id', 'text', (c) => c.primaryKey())
      .addColumn('owner_id', 'text', (c) => c.notNull().references('accounts.id').onDelete('cascade'))
      .addColumn('name', 'text', (c) => c.notNull())
      .addColumn('summary', 'text', (c) => c.notNull())
      .addColumn('description', 'text', (c) => c.notNull())
      .addColumn('tags', 'text', (c) => c.notNull())
      .addColumn('license', 'text', (c) => c.notNull())
      .addColumn('size_bytes', 'bigint', (c) => c.notNull())
      .addColumn('version', 'bigint', (c) => c.notNull())
      .addColumn('published_at', 'bigint', (c) => c.notNull())
      .execute()
    await db.schema.createIndex('market_entries_by_owner').on('market_entries').columns(['owner_id', 'name']).execute()
    await db.schema.createIndex('market_entries_by_time').on('market_entries').columns(['published_at', 'id']).execute()
    await db.schema
      .createTable('market_versions')
      .addColumn('entry_id', 'text', (c) => c.notNull().references('market_entries.id').onDelete('cascade'))
      .addColumn('version', 'bigint', (c) => c.notNull())
      .addColumn('published_at', 'bigint', (c) => c.notNull())
      .addColumn('withdrawn_at', 'bigint')
      .addPrimaryKeyConstraint('market_versions_key', ['entry_id', 'version'])
      .execute()
    // Prefix search needs byte order, regardless of the database's locale.
    const isEmbedded = db.getExecutor().adapter instanceof SqliteAdapter
    await db.schema
      .createTable('market_terms')
      .addColumn('term', isEmbedded ? 'text' : sql`text collate "C"`, (c) => c.notNull())
      .addColumn('entry_id', 'text', (c) => c.notNull().references('market_entries.id').onDelete('cascade'))
      .addColumn('weight', 'integer', (c) => c.notNull())
      .addPrimaryKeyConstraint('market_terms_key', ['term', 'entry_id', 'weight'])
      .execute()
    await db.schema.createIndex('market_terms_by_entry').on('market_terms').column('entry_id').execute()
  },
}
