import { type Kysely, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Moves cloud users to the common shares table. */
export const cloudShares: Migration = {
  async up(db: Kysely<unknown>) {
    await sql`
      insert into shares (thing_id, audience, granted, shared_at)
      select distinct cloud_users.cloud_id, accounts.id, 'use', clouds.created_at
      from cloud_users
      inner join clouds on clouds.id = cloud_users.cloud_id
      inner join accounts on accounts.id = cloud_users.account or accounts.login = cloud_users.account`.execute(db)
    await db.schema.dropTable('cloud_users').execute()
  },
}
