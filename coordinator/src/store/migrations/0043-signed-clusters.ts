import { type Kysely, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

const OBSOLETE = [
  ['clusters', 'approved_version'],
  ['cluster_definitions', 'token'],
  ['deployments', 'machines'],
  ['deployments', 'drained'],
  ['deployments', 'paused_at'],
  ['deployments', 'leaving'],
  ['deployments', 'destination'],
  ['deployments', 'amended'],
] as const

/** Stores what clients have signed. Deployments that the coordinator signed are dropped, because no agent accepts them. */
export const signedClusters: Migration = {
  async up(db: Kysely<unknown>) {
    await sql`delete from deployments`.execute(db)
    for (const [table, column] of OBSOLETE) await db.schema.alterTable(table).dropColumn(column).execute()
    await sql`update cluster_definitions set size_bytes = length(content)`.execute(db)
    for (const column of ['desired', 'digest']) {
      await db.schema
        .alterTable('deployments')
        .addColumn(column, 'text', (c) => c.notNull().defaultTo(''))
        .execute()
    }
    for (const column of ['is_final']) {
      await db.schema
        .alterTable('deployments')
        .addColumn(column, 'bigint', (c) => c.notNull().defaultTo(0))
        .execute()
    }
    for (const column of ['final_revision', 'empty_revision']) {
      await db.schema.alterTable('deployed_clouds').addColumn(column, 'bigint').execute()
    }
    await db.schema
      .createTable('signed_definitions')
      .addColumn('cluster_id', 'text', (c) => c.primaryKey().references('clusters.id').onDelete('cascade'))
      .addColumn('serial', 'bigint', (c) => c.notNull())
      .addColumn('version', 'bigint', (c) => c.notNull())
      .addColumn('access_version', 'bigint', (c) => c.notNull())
      .addColumn('token', 'text', (c) => c.notNull())
      .addColumn('document', 'text', (c) => c.notNull())
      .addColumn('size_bytes', 'bigint', (c) => c.notNull())
      .execute()
    await db.schema
      .createTable('deleted_clusters')
      .addColumn('id', 'text', (c) => c.primaryKey())
      .execute()
    await db.schema
      .createTable('refused_uploads')
      .addColumn('cloud_id', 'text', (c) => c.notNull().references('clouds.id').onDelete('cascade'))
      .addColumn('cluster_id', 'text', (c) => c.notNull())
      .addColumn('digest', 'text', (c) => c.notNull())
      .addColumn('name', 'text')
      .addColumn('owner_id', 'text')
      .addColumn('reason', 'text', (c) => c.notNull())
      .addColumn('refused_at', 'bigint', (c) => c.notNull())
      .addColumn('retry_at', 'bigint')
      .addPrimaryKeyConstraint('refused_uploads_key', ['cloud_id', 'cluster_id'])
      .execute()
  },
}
