import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Lets owners decline access requests. */
export const declinedRequests: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema.alterTable('access_requests').addColumn('declined_at', 'bigint').execute()
  },
}
