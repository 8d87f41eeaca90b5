import { type Kysely, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds size columns, so that an account's storage can be summed without reading the data. */
export const storedBytes: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .alterTable('cluster_definitions')
      .addColumn('size_bytes', 'bigint', (c) => c.notNull().defaultTo(0))
      .execute()
    await sql`update cluster_definitions set size_bytes = length(token) + length(content)`.execute(db)
    await db.schema
      .createIndex('cluster_definitions_sizes')
      .on('cluster_definitions')
      .columns(['cluster_id', 'size_bytes'])
      .execute()
    await db.schema
      .createIndex('context_versions_sizes')
      .on('context_versions')
      .columns(['context_id', 'size_bytes'])
      .execute()
    await db.schema.createIndex('claims_by_account').on('claims').column('account_id').execute()
  },
}
