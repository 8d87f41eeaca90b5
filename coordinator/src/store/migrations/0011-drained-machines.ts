import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds the machines that the owner has drained. */
export const drainedMachines: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .alterTable('deployments')
      .addColumn('drained', 'text', (column) => column.notNull().defaultTo('[]'))
      .execute()
  },
}
