import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds deprecation reasons and successors to market entries. */
export const deprecations: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema.alterTable('market_entries').addColumn('deprecation', 'text').execute()
    await db.schema.alterTable('market_entries').addColumn('successor_id', 'text').execute()
  },
}
