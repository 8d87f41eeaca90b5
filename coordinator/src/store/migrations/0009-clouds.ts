import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds clouds, their agents, deployments and agents' reports. */
export const clouds: Migration = {
  async up(db: Kysely<unknown>) {
    await createClouds(db)
    await createDeployments(db)
    await db.schema
      .createTable('cluster_log')
      .addColumn('cluster_id', 'text', (c) => c.notNull().references('clusters.id').onDelete('cascade'))
      .addColumn('number', 'bigint', (c) => c.notNull())
      .addColumn('through_bytes', 'bigint', (c) => c.notNull())
      .addColumn('entry', 'text', (c) => c.notNull())
      .addPrimaryKeyConstraint('cluster_log_key', ['cluster_id', 'number'])
      .execute()
    await db.schema
      .createIndex('cluster_log_by_size')
      .on('cluster_log')
      .columns(['cluster_id', 'through_bytes'])
      .execute()
  },
}

async function createClouds(db: Kysely<unknown>): Promise<void> {
  await db.schema
    .createTable('clouds')
    .addColumn('id', 'text', (c) => c.primaryKey())
    .addColumn('owner_id', 'text', (c) => c.notNull().references('accounts.id'))
    .addColumn('name', 'text', (c) => c.notNull())
    .addColumn('created_at', 'bigint', (c) => c.notNull())
    .addColumn('disabled_at', 'bigint')
    .addColumn('gateway', 'text')
    .addColumn('enrollment_hash', 'text', (c) => c.unique())
    .addColumn('enrollment_expires_at', 'bigint')
    .addColumn('token_hash', 'text', (c) => c.unique())
    .addColumn('peer', 'text')
    .addColumn('sealing', 'text')
    .addColumn('seen_at', 'bigint')
    .addColumn('online_since', 'bigint')
    .addColumn('report', 'text')
    .addColumn('event_number', 'bigint', (c) => c.notNull())
    .addUniqueConstraint('clouds_name', ['owner_id', 'name'])
    .addUniqueConstraint('clouds_peer', ['owner_id', 'peer'])
    .execute()
  await db.schema
    .createTable('cloud_offers')
    .addColumn('cloud_id', 'text', (c) => c.primaryKey().references('clouds.id').onDelete('cascade'))
    .addColumn('offer', 'text', (c) => c.notNull())
    .addColumn('offered_at', 'bigint', (c) => c.notNull())
    .execute()
}

async function createDeployments(db: Kysely<unknown>): Promise<void> {
  await db.schema
    .createTable('deployments')
    .addColumn('cluster_id', 'text', (c) => c.primaryKey())
    .addColumn('owner_id', 'text', (c) => c.notNull().references('accounts.id').onDelete('cascade'))
    .addColumn('revision', 'bigint', (c) => c.notNull())
    .addColumn('state', 'text', (c) => c.notNull())
    .addColumn('definition_version', 'bigint', (c) => c.notNull())
    .addColumn('changed_at', 'bigint', (c) => c.notNull())
    .addColumn('machines', 'text', (c) => c.notNull())
    .addColumn('signed', 'text', (c) => c.notNull())
    .addColumn('definition', 'text', (c) => c.notNull())
    .addColumn('document', 'text', (c) => c.notNull())
    .addColumn('parcel', 'text')
    .addColumn('size_bytes', 'bigint', (c) => c.notNull())
    .execute()
  await db.schema
    .createIndex('deployments_by_owner')
    .on('deployments')
    .columns(['owner_id', 'state', 'size_bytes'])
    .execute()
  await db.schema
    .createTable('deployed_clouds')
    .addColumn('cluster_id', 'text', (c) => c.notNull().references('deployments.cluster_id').onDelete('cascade'))
    .addColumn('cloud_id', 'text', (c) => c.notNull().references('clouds.id').onDelete('cascade'))
    .addColumn('name', 'text', (c) => c.notNull())
    .addColumn('peer', 'text', (c) => c.notNull())
    .addColumn('state', 'text', (c) => c.notNull())
    .addColumn('revision', 'bigint')
    .addColumn('machine_count', 'bigint', (c) => c.notNull())
    .addColumn('report', 'text', (c) => c.notNull())
    .addColumn('farewell', 'text')
    .addColumn('farewell_revision', 'bigint')
    .addPrimaryKeyConstraint('deployed_clouds_key', ['cluster_id', 'cloud_id'])
    .execute()
  await db.schema.createIndex('deployed_clouds_by_cloud').on('deployed_clouds').column('cloud_id').execute()
}
