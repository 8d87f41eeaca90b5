import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds device sign-in for browsers, and the network by which pending codes are evicted. */
export const browsersByCode: Migration = {
  async up(db: Kysely<unknown>) {
    const table = db.schema.alterTable('device_authorizations')
    await table.addColumn('kind', 'text', (c) => c.notNull().defaultTo('program')).execute()
    await table.addColumn('network', 'text', (c) => c.notNull().defaultTo('')).execute()
  },
}
