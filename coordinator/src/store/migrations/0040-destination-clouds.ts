import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the cloud that the owner is moving workers to. */
export const destinationClouds: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema.alterTable('deployments').addColumn('destination', 'text').execute()
  },
}
