import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds owners' requests to show a PIN. */
export const pinRequests: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema.alterTable('machines').addColumn('pin_request', 'text').execute()
  },
}
