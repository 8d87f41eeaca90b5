import { type Kysely, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the newest definition version that a cluster's owner has saved or deployed. */
export const approvedVersions: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .alterTable('clusters')
      .addColumn('approved_version', 'bigint', (c) => c.notNull().defaultTo(1))
      .execute()
    await sql`update clusters set approved_version = version`.execute(db)
  },
}
