import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** The cloud that the owner of a cluster has moved its workers to. */
export const destinationClouds: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema.alterTable('deployments').addColumn('destination', 'text').execute()
  },
}
