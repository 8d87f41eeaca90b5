import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the email addresses and webhooks that receive notifications, each with its outbox. */
export const notificationChannels: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('notification_channels')
      .addColumn('id', 'text', (c) => c.primaryKey())
      .addColumn('account_id', 'text', (c) => c.notNull().references('accounts.id').onDelete('cascade'))
      .addColumn('kind', 'text', (c) => c.notNull())
      .addColumn('target', 'text', (c) => c.notNull())
      .addColumn('signing_secret', 'text')
      .addColumn('created_at', 'bigint', (c) => c.notNull())
      .addColumn('due_at', 'bigint')
      .addColumn('state', 'text', (c) => c.notNull())
      .execute()
    await db.schema
      .createIndex('notification_channels_by_account')
      .on('notification_channels')
      .column('account_id')
      .execute()
  },
}
