import type { CloudGateway, CloudReport } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { CloudCatalog } from '@muster/protocol/wire/clusters/clouds.ts'
import type { ExpressionBuilder, Selectable } from 'kysely'
import type { Access } from '../../access.ts'
import { prepareQuery } from '../database/prepared-query.ts'
import type { Db, PageRequest } from '../query.ts'
import type { CloudsTable } from '../schema/cluster-tables.ts'
import type { Tables } from '../schema/tables.ts'
import { sharedResourceIds } from '../sharing/shares.ts'

/** The agent that serves a cloud. */
export interface StoredCloudAgent {
  readonly tokenHash: string
  readonly peer: string
  /** Public key to which contexts for its machines are sealed. */
  readonly sealing: string
  readonly seenAt: number
  /** Null while it is offline. */
  readonly onlineSince: number | null
  /** Null before its first exchange. */
  readonly report: CloudReport | null
  /** Number of the last event that it reported. */
  readonly eventNumber: number
}

/** An account at a cloud provider in which clusters can run. */
export interface StoredCloud {
  readonly id: string
  readonly ownerId: string
  readonly name: string
  readonly createdAt: number
  /** Null while it is enabled. */
  readonly disabledAt: number | null
  /** The enrollment token, until it is used. */
  readonly enrollment: { readonly tokenHash: string; readonly expiresAt: number } | null
  readonly agent: StoredCloudAgent | null
  readonly gateway: CloudGateway | null
}

/** A cloud that an agent serves. */
export interface EnrolledCloud extends StoredCloud {
  readonly agent: StoredCloudAgent
}

/** A cloud with its owner's login. */
export interface OwnedCloud extends StoredCloud {
  readonly owner: string
}

/** A cloud's latest catalog. `reportedAt` is in epoch milliseconds. */
export interface LatestCatalog {
  readonly catalog: CloudCatalog
  readonly reportedAt: number
}

/** Queries for clouds. */
export function createCloudStore(db: Db) {
  const from = () => db.selectFrom('clouds').selectAll()
  const within = (access: Access) => from().where(reachOf(db, access))
  const byToken = prepareQuery(db, (tokenHash: string) => from().where('token_hash', '=', tokenHash))
  return {
    /** @returns false when the owner has a cloud of this name */
    async insert(cloud: StoredCloud): Promise<boolean> {
      const result = await db
        .insertInto('clouds')
        .values(toRow(cloud))
        .onConflict((conflict) => conflict.columns(['owner_id', 'name']).doNothing())
        .executeTakeFirst()
      return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
    },
    async find(access: Access, id: string): Promise<StoredCloud | undefined> {
      const row = await within(access).where('id', '=', id).executeTakeFirst()
      return row === undefined ? undefined : fromRow(row)
    },
    /** Finds a cloud without an access check, for a deployment whose owner has signed its id. */
    async byId(id: string): Promise<StoredCloud | undefined> {
      const row = await from().where('id', '=', id).executeTakeFirst()
      return row === undefined ? undefined : fromRow(row)
    },
    async list(access: Access, name: string | undefined, page: PageRequest): Promise<readonly StoredCloud[]> {
      let query = within(access)
      if (name !== undefined) query = query.where('name', '=', name)
      if (page.after !== undefined) query = query.where('id', '<', page.after)
      return (await query.orderBy('id', 'desc').limit(page.limit).execute()).map(fromRow)
    },
    /** Lists the clouds of all accounts for operators, newest first. */
    async listAll({ after, limit }: PageRequest): Promise<readonly OwnedCloud[]> {
      let query = db
        .selectFrom('clouds')
        .innerJoin('accounts', 'accounts.id', 'clouds.owner_id')
        .selectAll('clouds')
        .select('login')
      if (after !== undefined) query = query.where('clouds.id', '<', after)
      const rows = await query.orderBy('clouds.id', 'desc').limit(limit).execute()
      return rows.map((row) => ({ ...fromRow(row), owner: row.login }))
    },
    async count(ownerId: string): Promise<number> {
      const count = db.selectFrom('clouds').select((eb) => eb.fn.countAll<number>().as('count'))
      return Number((await count.where('owner_id', '=', ownerId).executeTakeFirstOrThrow()).count)
    },
    async byToken(tokenHash: string): Promise<EnrolledCloud | undefined> {
      return (await byToken(tokenHash)).flatMap(enrolledFrom)[0]
    },
    async byEnrollment(tokenHash: string, now: number): Promise<StoredCloud | undefined> {
      const query = from().where('enrollment_hash', '=', tokenHash).where('enrollment_expires_at', '>', now)
      const row = await query.executeTakeFirst()
      return row === undefined ? undefined : fromRow(row)
    },
    /** Returns the accessible clouds that these agents serve. */
    async byPeers(access: Access, peers: readonly string[]): Promise<readonly EnrolledCloud[]> {
      if (peers.length === 0) return []
      return (await within(access).where('peer', 'in', peers).execute()).flatMap(enrolledFrom)
    },
    /** Returns the clouds that a cluster is deployed in. */
    async ofCluster(clusterId: string): Promise<readonly StoredCloud[]> {
      const ids = db.selectFrom('deployed_clouds').select('cloud_id').where('cluster_id', '=', clusterId)
      return (await from().where('id', 'in', ids).execute()).map(fromRow)
    },
    /** Updates everything except the owner. */
    async update(cloud: StoredCloud): Promise<void> {
      const { id: _id, owner_id: _owner, ...changed } = toRow(cloud)
      await db.updateTable('clouds').set(changed).where('id', '=', cloud.id).execute()
    },
    async seen(ids: readonly string[], at: number): Promise<void> {
      if (ids.length > 0) await db.updateTable('clouds').set({ seen_at: at }).where('id', 'in', ids).execute()
    },
    /** Returns the clouds that are marked online but have not been seen since `at`. */
    async silentSince(at: number): Promise<readonly EnrolledCloud[]> {
      const query = from().where('online_since', 'is not', null).where('seen_at', '<', at)
      return (await query.execute()).flatMap(enrolledFrom)
    },
    async remove(id: string): Promise<void> {
      await db.deleteFrom('clouds').where('id', '=', id).execute()
    },
    ofOwner: async (ownerId: string): Promise<readonly StoredCloud[]> =>
      (await from().where('owner_id', '=', ownerId).orderBy('name').execute()).map(fromRow),
    async removeOfOwner(ownerId: string): Promise<number> {
      const removed = await db.deleteFrom('clouds').where('owner_id', '=', ownerId).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },

    async catalog(id: string): Promise<LatestCatalog | undefined> {
      const row = await db.selectFrom('cloud_catalogs').selectAll().where('cloud_id', '=', id).executeTakeFirst()
      return row === undefined ? undefined : { catalog: JSON.parse(row.catalog), reportedAt: row.reported_at }
    },
    async saveCatalog(id: string, { catalog, reportedAt }: LatestCatalog): Promise<void> {
      const values = { catalog: JSON.stringify(catalog), reported_at: reportedAt }
      await db
        .insertInto('cloud_catalogs')
        .values({ cloud_id: id, ...values })
        .onConflict((conflict) => conflict.column('cloud_id').doUpdateSet(values))
        .execute()
    },
  }
}

/** Filters for the clouds that the account owns or that are shared with it. */
function reachOf(db: Db, access: Access) {
  return (eb: ExpressionBuilder<Tables, 'clouds'>) => {
    const isOwn = eb('owner_id', '=', access.owner)
    return access.audiences.length === 0 ? isOwn : eb.or([isOwn, eb('id', 'in', sharedResourceIds(db, access))])
  }
}

function toRow({ enrollment, agent, ...cloud }: StoredCloud): Selectable<CloudsTable> {
  return {
    id: cloud.id,
    owner_id: cloud.ownerId,
    name: cloud.name,
    created_at: cloud.createdAt,
    disabled_at: cloud.disabledAt,
    gateway: cloud.gateway && JSON.stringify(cloud.gateway),
    enrollment_hash: enrollment?.tokenHash ?? null,
    enrollment_expires_at: enrollment?.expiresAt ?? null,
    token_hash: agent?.tokenHash ?? null,
    peer: agent?.peer ?? null,
    sealing: agent?.sealing ?? null,
    seen_at: agent?.seenAt ?? null,
    online_since: agent?.onlineSince ?? null,
    report: agent === null || agent.report === null ? null : JSON.stringify(agent.report),
    event_number: agent?.eventNumber ?? 0,
  }
}

function fromRow(row: Selectable<CloudsTable>): StoredCloud {
  const { enrollment_hash, enrollment_expires_at } = row
  return {
    id: row.id,
    ownerId: row.owner_id,
    name: row.name,
    createdAt: row.created_at,
    disabledAt: row.disabled_at,
    gateway: row.gateway === null ? null : JSON.parse(row.gateway),
    enrollment:
      enrollment_hash === null || enrollment_expires_at === null
        ? null
        : { tokenHash: enrollment_hash, expiresAt: enrollment_expires_at },
    agent: agentOf(row),
  }
}

function enrolledFrom(row: Selectable<CloudsTable>): EnrolledCloud[] {
  const { agent, ...cloud } = fromRow(row)
  return agent === null ? [] : [{ ...cloud, agent }]
}

function agentOf(row: Selectable<CloudsTable>): StoredCloudAgent | null {
  const { token_hash, peer, sealing, seen_at, report } = row
  if (token_hash === null || peer === null || sealing === null || seen_at === null) return null
  return {
    tokenHash: token_hash,
    peer,
    sealing,
    seenAt: seen_at,
    onlineSince: row.online_since,
    report: report === null ? null : JSON.parse(report),
    eventNumber: row.event_number,
  }
}
