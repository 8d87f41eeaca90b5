import { parseSignedDocument } from '@muster/clusters/definition/signed-document.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { ExpressionBuilder, Insertable, Selectable } from 'kysely'
import type { Access } from '../../access.ts'
import type { Db, PageRequest } from '../query.ts'
import type { ClustersTable } from '../schema/cluster-tables.ts'
import type { Tables } from '../schema/tables.ts'
import { type OwnerFilter, sharedResourceIds } from '../sharing/shares.ts'

/** A cluster without its definitions. */
export interface StoredCluster {
  readonly id: string
  readonly ownerId: string
  readonly name: string
  /** The coordinator's key as named in its signed definition. Until there is one, the key at its creation. */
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
  readonly content: ClusterDefinition
  readonly createdAt: number
}

/** A cluster's newest signed definition, exactly as a client submitted it. */
export interface StoredSignedDefinition {
  readonly serial: number
  /** The stored version that has the same content. */
  readonly version: number
  /** Version of the newest list of co-administrators; 0 if there has never been one. */
  readonly accessVersion: number
  readonly token: string
  readonly document: string
}

/** A signed definition with its document parsed. */
export interface ActiveDefinition extends StoredSignedDefinition {
  readonly content: ClusterDefinition
}

/** A version of a definition, without its content. */
export type StoredVersion = Pick<StoredDefinition, 'version' | 'createdAt'>

/** Queries for clusters and their definitions. */
export function createClusterStore(db: Db) {
  const isOwn =
    ({ owner }: Access) =>
    (eb: ExpressionBuilder<Tables, 'clusters'>) =>
      eb('owner_id', '=', owner)
  const administeredBy = (accountId: string) =>
    db.selectFrom('cluster_administrators').select('cluster_id').where('account_id', '=', accountId)
  const within = (access: Access) => (eb: ExpressionBuilder<Tables, 'clusters'>) => {
    if (access.audiences.length === 0) return isOwn(access)(eb)
    // A co-administrator has the rights of an editor on the definition.
    const asEditor = access.rights.includes('edit') ? [eb('id', 'in', administeredBy(access.owner))] : []
    return eb.or([isOwn(access)(eb), eb('id', 'in', sharedResourceIds(db, access)), ...asEditor])
  }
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
    content: JSON.parse(row.content),
    createdAt: row.created_at,
  })
  const signedDefinition = (clusterId: string) =>
    db
      .selectFrom('signed_definitions')
      .select(['serial', 'version', 'access_version as accessVersion', 'token', 'document'])
      .where('cluster_id', '=', clusterId)
      .executeTakeFirst()
  const removeWhere = async (column: 'id' | 'owner_id', value: string) => {
    await db
      .insertInto('deleted_clusters')
      .columns(['id'])
      .expression(db.selectFrom('clusters').select('id').where(column, '=', value))
      .onConflict((conflict) => conflict.column('id').doNothing())
      .execute()
    return Number((await db.deleteFrom('clusters').where(column, '=', value).executeTakeFirst()).numDeletedRows)
  }
  return {
    /** @returns false when the owner has a cluster of this name */
    async insert(cluster: StoredCluster): Promise<boolean> {
      const result = await db
        .insertInto('clusters')
        .values(toRow(cluster))
        .onConflict((conflict) => conflict.columns(['owner_id', 'name']).doNothing())
        .executeTakeFirst()
      return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
    },
    async find(access: Access, id: string): Promise<StoredCluster | undefined> {
      const query = db.selectFrom('clusters').selectAll().where('id', '=', id).where(within(access))
      const row = await query.executeTakeFirst()
      return row === undefined ? undefined : fromRow(row)
    },
    async list(
      access: Access,
      { name, from: whose }: OwnerFilter & { readonly name?: string },
      page: PageRequest,
    ): Promise<readonly StoredCluster[]> {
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
    /** Lists the clusters that an account owns or co-administers, newest first. */
    async listAdministered(accountId: string, page: PageRequest): Promise<readonly StoredCluster[]> {
      let query = db
        .selectFrom('clusters')
        .selectAll()
        .where((eb) => eb.or([eb('owner_id', '=', accountId), eb('id', 'in', administeredBy(accountId))]))
      if (page.after !== undefined) query = query.where('id', '<', page.after)
      return (await query.orderBy('id', 'desc').limit(page.limit).execute()).map(fromRow)
    },
    /** Finds a cluster without an access check, for handling agents' reports. */
    async byId(id: string): Promise<StoredCluster | undefined> {
      const row = await db.selectFrom('clusters').selectAll().where('id', '=', id).executeTakeFirst()
      return row === undefined ? undefined : fromRow(row)
    },
    async count(ownerId: string): Promise<number> {
      const row = await db
        .selectFrom('clusters')
        .select((eb) => eb.fn.countAll<number>().as('count'))
        .where('owner_id', '=', ownerId)
        .executeTakeFirstOrThrow()
      return Number(row.count)
    },
    /** @returns false if the version is no longer `fromVersion` */
    async update({ id, version, updatedAt }: StoredCluster, fromVersion: number): Promise<boolean> {
      const result = await db
        .updateTable('clusters')
        .set({ version, updated_at: updatedAt })
        .where('id', '=', id)
        .where('version', '=', fromVersion)
        .executeTakeFirst()
      return result.numUpdatedRows > 0n
    },
    /** Whether a cluster with this id has been deleted. */
    async wasRemoved(id: string): Promise<boolean> {
      return (
        (await db.selectFrom('deleted_clusters').select('id').where('id', '=', id).executeTakeFirst()) !== undefined
      )
    },
    /** Deletes the cluster and its dependent rows. */
    async remove(id: string): Promise<void> {
      await removeWhere('id', id)
    },
    /** @returns the number of deleted clusters */
    removeOfOwner: (ownerId: string): Promise<number> => removeWhere('owner_id', ownerId),
    /** Returns all users' clusters that have a signed definition, sorted by id, for attaching their meshes. */
    async allSigned(): Promise<readonly (StoredCluster & Pick<StoredSignedDefinition, 'serial'>)[]> {
      const rows = await db
        .selectFrom('clusters')
        .innerJoin('signed_definitions', 'signed_definitions.cluster_id', 'clusters.id')
        .selectAll('clusters')
        .select('serial')
        .orderBy('id')
        .execute()
      return rows.map((row) => ({ ...fromRow(row), serial: row.serial }))
    },
    /** Replaces the signed definition. @param coordinator - the key that it names */
    async activate(
      clusterId: string,
      { accessVersion, ...signed }: StoredSignedDefinition,
      coordinator: string,
    ): Promise<void> {
      const size = Buffer.byteLength(signed.token) + Buffer.byteLength(signed.document)
      const values = { ...signed, access_version: accessVersion, size_bytes: size }
      await db
        .insertInto('signed_definitions')
        .values({ cluster_id: clusterId, ...values })
        .onConflict((conflict) => conflict.column('cluster_id').doUpdateSet(values))
        .execute()
      await db.updateTable('clusters').set({ coordinator }).where('id', '=', clusterId).execute()
    },
    /** Returns the account ids of a cluster's co-administrators. */
    async administratorsOf(clusterId: string): Promise<readonly string[]> {
      const query = db.selectFrom('cluster_administrators').select('account_id').where('cluster_id', '=', clusterId)
      return (await query.execute()).map((row) => row.account_id)
    },
    /** Replaces them. Accounts that do not exist are left out. */
    async setAdministrators(clusterId: string, accountIds: readonly string[]): Promise<void> {
      await db.deleteFrom('cluster_administrators').where('cluster_id', '=', clusterId).execute()
      if (accountIds.length === 0) return
      const accounts = await db.selectFrom('accounts').select('id').where('id', 'in', accountIds).execute()
      const rows = accounts.map(({ id }) => ({ cluster_id: clusterId, account_id: id }))
      if (rows.length > 0) await db.insertInto('cluster_administrators').values(rows).execute()
    },
    signedDefinition,
    /** The only definition that members may see; undefined until a client has signed one. */
    async activeDefinition(clusterId: string): Promise<ActiveDefinition | undefined> {
      const signed = await signedDefinition(clusterId)
      const content = signed && parseSignedDocument(signed.document)
      return signed && content && { ...signed, content }
    },
    async define({ clusterId, version, content, createdAt }: StoredDefinition): Promise<void> {
      const text = JSON.stringify(content)
      const row = {
        cluster_id: clusterId,
        version,
        content: text,
        size_bytes: Buffer.byteLength(text),
        created_at: createdAt,
      }
      await db.insertInto('cluster_definitions').values(row).execute()
    },
    /** Returns the latest definition of each cluster. */
    async definitionsOf(clusters: readonly StoredCluster[]): Promise<readonly StoredDefinition[]> {
      const ids = clusters.map(({ id }) => id)
      if (ids.length === 0) return []
      return (await select().where('clusters.id', 'in', ids).execute()).map(read)
    },
    async definition(clusterId: string, version: number): Promise<StoredDefinition | undefined> {
      const query = db.selectFrom('cluster_definitions').selectAll().where('cluster_id', '=', clusterId)
      const row = await query.where('version', '=', version).executeTakeFirst()
      return row === undefined ? undefined : read(row)
    },
    /** Lists versions without their content, newest first. @param among - only these versions */
    async versions(
      clusterId: string,
      { limit, after }: PageRequest,
      among?: readonly number[],
    ): Promise<readonly StoredVersion[]> {
      if (among?.length === 0) return []
      let query = db
        .selectFrom('cluster_definitions')
        .select(['version', 'created_at as createdAt'])
        .where('cluster_id', '=', clusterId)
      if (among !== undefined) query = query.where('version', 'in', among)
      if (after !== undefined) query = query.where('version', '<', Number(after))
      return await query.orderBy('version', 'desc').limit(limit).execute()
    },
    async latestDefinition(clusterId: string): Promise<StoredDefinition | undefined> {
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
