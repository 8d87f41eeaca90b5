import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the latest change that the owner made with `--via`. */
export const amendedDeployments: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema.alterTable('deployments').addColumn('amended', 'text').execute()
  },
}
