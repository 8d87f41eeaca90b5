import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the users that a cloud agent's configuration allows. */
export const cloudUsers: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('cloud_users')
      .addColumn('cloud_id', 'text', (c) => c.notNull().references('clouds.id').onDelete('cascade'))
      .addColumn('account', 'text', (c) => c.notNull())
      .addPrimaryKeyConstraint('cloud_users_key', ['account', 'cloud_id'])
      .execute()
    await db.schema.createIndex('cloud_users_by_cloud').on('cloud_users').column('cloud_id').execute()
  },
}
