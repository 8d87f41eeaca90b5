import { type Kysely, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds an index for finding a provider group's accounts by its audience id. */
export const provenNames: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createIndex('provider_groups_by_name')
      .on('provider_groups')
      .expression(sql`(provider || ':' || name)`)
      .execute()
  },
}
