import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { ExpressionBuilder, Insertable, Selectable } from 'kysely'
import type { Access } from '../../access.ts'
import { PUBLISHER_ID } from '../accounts/accounts.ts'
import type { Db, PageRequest } from '../query.ts'
import type { ClustersTable } from '../schema/cluster-tables.ts'
import type { Tables } from '../schema/tables.ts'
import { type OwnerFilter, sharedResourceIds } from '../sharing/shares.ts'

/** A cluster without its definitions. */
export interface StoredCluster {
  readonly id: string
  readonly ownerId: string
  readonly name: string
  /** PeerId of the key that signed its definitions, the only one that its members trust. */
  readonly coordinator: string
  /** Version of the latest saved definition; used in the ETag. */
  readonly version: number
  readonly createdAt: number
  readonly updatedAt: number
}

/** One immutable version of a definition. */
export interface StoredDefinition {
  readonly clusterId: string
  readonly version: number
  /** Compact JWS. */
  readonly token: string
  readonly content: ClusterDefinition
  readonly createdAt: number
}

/** A version of a definition, without its content. */
export type StoredVersion = Pick<StoredDefinition, 'version' | 'createdAt'>

/** Queries for clusters and their definitions. */
export interface ClusterStore {
  /** @returns false when the owner has a cluster of this name */
  insert(cluster: StoredCluster): Promise<boolean>
  find(access: Access, id: string): Promise<StoredCluster | undefined>
  list(
    access: Access,
    filter: OwnerFilter & { readonly name?: string },
    page: PageRequest,
  ): Promise<readonly StoredCluster[]>
  /** Finds a cluster without an access check, for handling agents' reports. */
  byId(id: string): Promise<StoredCluster | undefined>
  count(ownerId: string): Promise<number>
  /** @returns false if the version is no longer `fromVersion` */
  update(cluster: StoredCluster, fromVersion: number): Promise<boolean>
  /** Deletes the cluster and its dependent rows. */
  remove(id: string): Promise<void>
  /** @returns the number of deleted clusters */
  removeOfOwner(ownerId: string): Promise<number>
  /** Returns all users' clusters, sorted by id, for attaching their meshes. */
  all(): Promise<readonly StoredCluster[]>
  define(definition: StoredDefinition): Promise<void>
  /** Returns the latest definition of each cluster. */
  definitionsOf(clusters: readonly StoredCluster[]): Promise<readonly StoredDefinition[]>
  latestDefinition(clusterId: string): Promise<StoredDefinition | undefined>
  /** Records that the owner has saved or deployed this version. */
  approve(clusterId: string, version: number): Promise<void>
  /** The newest version that the owner has saved or deployed. Anything newer was saved by an editor. */
  approvedDefinition(clusterId: string): Promise<StoredDefinition | undefined>
  /**
   * The only version that members may see: the deployed one until the deployment has ended, otherwise the approved one.
   * A definition contains commands that run as root, so the latest version must never be sent to a mesh.
   */
  activeDefinition(clusterId: string): Promise<StoredDefinition | undefined>
  definition(clusterId: string, version: number): Promise<StoredDefinition | undefined>
  /** Lists versions without their content, newest first. @param among - only these versions */
  versions(clusterId: string, page: PageRequest, among?: readonly number[]): Promise<readonly StoredVersion[]>
  /** Returns the versions of a definition that an account's clusters were copied from. */
  copiedVersions(ownerId: string, clusterId: string): Promise<readonly number[]>
}

/** Creates the queries for clusters. */
export function createClusterStore(db: Db): ClusterStore {
  const isOwn =
    ({ owner }: Access) =>
    (eb: ExpressionBuilder<Tables, 'clusters'>) =>
      eb('owner_id', '=', owner)
  const within = (access: Access) => (eb: ExpressionBuilder<Tables, 'clusters'>) =>
    access.audiences.length === 0
      ? isOwn(access)(eb)
      : eb.or([isOwn(access)(eb), eb('id', 'in', sharedResourceIds(db, access))])
  const select = () =>
    db
      .selectFrom('cluster_definitions')
      .innerJoin('clusters', (join) =>
        join
          .onRef('clusters.id', '=', 'cluster_definitions.cluster_id')
          .onRef('clusters.version', '=', 'cluster_definitions.version'),
      )
      .selectAll('cluster_definitions')
  const read = (row: Selectable<Tables['cluster_definitions']>): StoredDefinition => ({
    clusterId: row.cluster_id,
    version: row.version,
    token: row.token,
    content: JSON.parse(row.content),
    createdAt: row.created_at,
  })
  const withCluster = (clusterId: string) =>
    db
      .selectFrom('cluster_definitions')
      .innerJoin('clusters', 'clusters.id', 'cluster_definitions.cluster_id')
      .selectAll('cluster_definitions')
      .where('clusters.id', '=', clusterId)
  return {
    async insert(cluster) {
      const result = await db
        .insertInto('clusters')
        .values(toRow(cluster))
        .onConflict((conflict) => conflict.columns(['owner_id', 'name']).doNothing())
        .executeTakeFirst()
      return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
    },
    async find(access, id) {
      const query = db.selectFrom('clusters').selectAll().where('id', '=', id).where(within(access))
      const row = await query.executeTakeFirst()
      return row === undefined ? undefined : fromRow(row)
    },
    async list(access, { name, from: whose }, page) {
      let query = db
        .selectFrom('clusters')
        .selectAll()
        .where(whose === undefined ? isOwn(access) : within(access))
      if (whose === 'others') query = query.where('owner_id', '!=', access.owner)
      else if (whose !== undefined) {
        const person = db.selectFrom('accounts').select('accounts.id').where('login', '=', whose.login)
        query = query.where('owner_id', 'in', person)
      }
      if (name !== undefined) query = query.where('name', '=', name)
      if (page.after !== undefined) query = query.where('id', '<', page.after)
      const rows = await query.orderBy('id', 'desc').limit(page.limit).execute()
      return rows.map(fromRow)
    },
    async byId(id) {
      const row = await db.selectFrom('clusters').selectAll().where('id', '=', id).executeTakeFirst()
      return row === undefined ? undefined : fromRow(row)
    },
    async count(ownerId) {
      const row = await db
        .selectFrom('clusters')
        .select((eb) => eb.fn.countAll<number>().as('count'))
        .where('owner_id', '=', ownerId)
        .executeTakeFirstOrThrow()
      return Number(row.count)
    },
    async update({ id, version, updatedAt }, fromVersion) {
      const result = await db
        .updateTable('clusters')
        .set({ version, updated_at: updatedAt })
        .where('id', '=', id)
        .where('version', '=', fromVersion)
        .executeTakeFirst()
      return result.numUpdatedRows > 0n
    },
    async remove(id) {
      await db.deleteFrom('clusters').where('id', '=', id).execute()
    },
    async removeOfOwner(ownerId) {
      const removed = await db.deleteFrom('clusters').where('owner_id', '=', ownerId).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
    async all() {
      const query = db.selectFrom('clusters').selectAll().where('owner_id', '!=', PUBLISHER_ID)
      return (await query.orderBy('id').execute()).map(fromRow)
    },

    async approve(clusterId, version) {
      await db.updateTable('clusters').set({ approved_version: version }).where('id', '=', clusterId).execute()
    },
    async approvedDefinition(clusterId) {
      const query = withCluster(clusterId).whereRef('cluster_definitions.version', '=', 'clusters.approved_version')
      const row = await query.executeTakeFirst()
      return row === undefined ? undefined : read(row)
    },
    async activeDefinition(clusterId) {
      const row = await withCluster(clusterId)
        .leftJoin('deployments', (join) =>
          join.onRef('deployments.cluster_id', '=', 'clusters.id').on('deployments.state', '!=', 'ended'),
        )
        .where('cluster_definitions.version', '=', (eb) =>
          eb.fn.coalesce('deployments.definition_version', 'clusters.approved_version'),
        )
        .executeTakeFirst()
      return row === undefined ? undefined : read(row)
    },
    async define({ clusterId, version, token, content, createdAt }) {
      const text = JSON.stringify(content)
      const size = Buffer.byteLength(token) + Buffer.byteLength(text)
      const row = { cluster_id: clusterId, version, token, content: text, size_bytes: size, created_at: createdAt }
      await db.insertInto('cluster_definitions').values(row).execute()
    },
    async definitionsOf(clusters) {
      const ids = clusters.map(({ id }) => id)
      if (ids.length === 0) return []
      return (await select().where('clusters.id', 'in', ids).execute()).map(read)
    },
    async definition(clusterId, version) {
      const query = db.selectFrom('cluster_definitions').selectAll().where('cluster_id', '=', clusterId)
      const row = await query.where('version', '=', version).executeTakeFirst()
      return row === undefined ? undefined : read(row)
    },
    async versions(clusterId, { limit, after }, among) {
      if (among?.length === 0) return []
      let query = db
        .selectFrom('cluster_definitions')
        .select(['version', 'created_at as createdAt'])
        .where('cluster_id', '=', clusterId)
      if (among !== undefined) query = query.where('version', 'in', among)
      if (after !== undefined) query = query.where('version', '<', Number(after))
      return await query.orderBy('version', 'desc').limit(limit).execute()
    },
    async copiedVersions(ownerId, clusterId) {
      const rows = await db
        .selectFrom('cluster_origins')
        .innerJoin('clusters', 'clusters.id', 'cluster_origins.cluster_id')
        .select('cluster_origins.version as copied')
        .where('origin_id', '=', clusterId)
        .where('owner_id', '=', ownerId)
        .execute()
      return rows.map(({ copied }) => copied)
    },
    async latestDefinition(clusterId) {
      const row = await select().where('clusters.id', '=', clusterId).executeTakeFirst()
      return row === undefined ? undefined : read(row)
    },
  }
}

function toRow(cluster: StoredCluster): Insertable<ClustersTable> {
  return {
    id: cluster.id,
    owner_id: cluster.ownerId,
    name: cluster.name,
    coordinator: cluster.coordinator,
    version: cluster.version,
    created_at: cluster.createdAt,
    updated_at: cluster.updatedAt,
  }
}

function fromRow(row: Selectable<ClustersTable>): StoredCluster {
  return {
    id: row.id,
    ownerId: row.owner_id,
    name: row.name,
    coordinator: row.coordinator,
    version: row.version,
    createdAt: row.created_at,
    updatedAt: row.updated_at,
  }
}
