import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds machines' guest lists and pending ownership transfers. */
export const machineAccess: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('machine_access')
      .addColumn('machine_id', 'text', (c) => c.primaryKey().references('machines.id').onDelete('cascade'))
      .addColumn('version', 'bigint', (c) => c.notNull())
      .addColumn('statement', 'text', (c) => c.notNull())
      .addColumn('list', 'text', (c) => c.notNull())
      .execute()
    await db.schema.alterTable('machines').addColumn('former_owner_id', 'text').execute()
    await db.schema
      .createTable('machine_hand_overs')
      .addColumn('machine_id', 'text', (c) => c.primaryKey().references('machines.id').onDelete('cascade'))
      .addColumn('offer', 'text', (c) => c.notNull())
      .addColumn('take_over', 'text', (c) => c.notNull())
      .execute()
  },
}
