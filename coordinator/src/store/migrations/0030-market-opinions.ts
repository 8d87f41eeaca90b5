import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds stars, reports and moderation to market entries. */
export const marketFeedback: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema.alterTable('market_entries').addColumn('official_at', 'bigint').execute()
    await db.schema.alterTable('market_entries').addColumn('hidden_at', 'bigint').execute()
    for (const [table, key] of [
      ['market_stars', 'market_stars_key'],
      ['market_reports', 'market_reports_key'],
    ] as const) {
      const created = db.schema
        .createTable(table)
        .addColumn('entry_id', 'text', (c) => c.notNull().references('market_entries.id').onDelete('cascade'))
        .addColumn('account_id', 'text', (c) => c.notNull().references('accounts.id').onDelete('cascade'))
        .addPrimaryKeyConstraint(key, ['entry_id', 'account_id'])
      const hasReason = table === 'market_reports'
      await (hasReason
        ? created.addColumn('reason', 'text', (c) => c.notNull()).addColumn('reported_at', 'bigint', (c) => c.notNull())
        : created
      ).execute()
      // Used when an account is deleted.
      await db.schema.createIndex(`${table}_by_account`).on(table).column('account_id').execute()
    }
  },
}
