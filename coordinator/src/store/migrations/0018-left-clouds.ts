import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the clouds that the owner is moving workers out of. */
export const leftClouds: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema.alterTable('deployments').addColumn('leaving', 'text').execute()
  },
}
