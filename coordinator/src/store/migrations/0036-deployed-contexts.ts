import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds machine counts by cluster, cloud and context. */
export const deployedContexts: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('deployed_contexts')
      .addColumn('cluster_id', 'text', (c) => c.notNull())
      .addColumn('cloud_id', 'text', (c) => c.notNull())
      .addColumn('context_id', 'text', (c) => c.notNull())
      .addColumn('version', 'bigint', (c) => c.notNull())
      .addColumn('machines', 'bigint', (c) => c.notNull())
      .addColumn('failed', 'bigint', (c) => c.notNull())
      .addPrimaryKeyConstraint('deployed_contexts_key', ['cluster_id', 'cloud_id', 'context_id', 'version'])
      .addForeignKeyConstraint(
        'deployed_contexts_cloud',
        ['cluster_id', 'cloud_id'],
        'deployed_clouds',
        ['cluster_id', 'cloud_id'],
        (constraint) => constraint.onDelete('cascade'),
      )
      .execute()
    await db.schema.createIndex('deployed_contexts_by_context').on('deployed_contexts').column('context_id').execute()
    await db.schema.createIndex('deployed_contexts_by_cloud').on('deployed_contexts').column('cloud_id').execute()
  },
}
