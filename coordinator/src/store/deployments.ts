import type {
  DeployedMachines,
  Deployment,
  DeploymentRequest,
  DrainedMachines,
} from '@muster/protocol/wire/deployments.ts'
import type { Db } from './query.ts'

/** How many machines a cluster is to have, and how far it is with ending; its texts are read apart. */
export interface StoredDeployment {
  readonly clusterId: string
  readonly ownerId: string
  readonly revision: number
  readonly state: Deployment['state']
  readonly definitionVersion: number
  readonly changedAt: number
  /** When its machines end by themselves, epoch ms; null: never. */
  readonly endsAt: number | null
  /** Since when no machine is started, by the wish of its owner; null when that is not so. */
  readonly pausedAt: number | null
  /** Names of clouds that its workers leave, by the wish of its owner. */
  readonly leaving: readonly string[]
  /** Name of the cloud where they start first; null: none. */
  readonly destination: string | null
  readonly machines: readonly DeployedMachines[]
  readonly drained: Readonly<DrainedMachines>
}

/** The newest amendment that agents have handed in; see `protocol/src/wire/cluster-orders.ts`. */
export interface SettledAmendment {
  /** Revision that it changes. */
  readonly base: number
  readonly number: number
  /** Revision that it has become; null when it was void. */
  readonly revision: number | null
}

/** What agents get. */
export interface DeploymentTexts {
  /** Compact JWS of the deployment. */
  readonly signed: string
  /** Compact JWS of the definition. */
  readonly definition: string
  /** The whole definition as JSON. */
  readonly document: string
  /** Sealed contexts and secrets, if there are any. */
  readonly bundle: string | null
}

/** The deployments: one for each cluster, which is replaced by its next revision. */
export interface DeploymentStore {
  find(clusterId: string): Promise<StoredDeployment | undefined>
  /** As agents get it; without its parcel when it ends. */
  order(clusterId: string): Promise<DeploymentRequest | undefined>
  bundle(clusterId: string): Promise<string | null>
  save(deployment: StoredDeployment, texts: DeploymentTexts): Promise<void>
  amended(clusterId: string): Promise<SettledAmendment | undefined>
  setAmended(clusterId: string, amended: SettledAmendment): Promise<void>
  setState(clusterId: string, state: StoredDeployment['state']): Promise<void>
  /** Ids of clusters that run although their time is over, at most so many, in order. @param after - the last known id */
  overdue(now: number, after: string, limit: number): Promise<readonly string[]>
  /** Ids of an account's clusters that run. */
  runningOf(ownerId: string): Promise<readonly string[]>
  /** Names of an account's clusters that may have machines. */
  liveOf(ownerId: string): Promise<readonly string[]>
  /** Leaves of a deleted cluster what an agent needs that was written off and may come back. */
  abandon(clusterId: string): Promise<void>
  /** Deletes what belongs to no cluster and no agent. */
  removeAbandoned(): Promise<void>
}

/** Creates the queries. */
export function createDeploymentStore(db: Db): DeploymentStore {
  const removeAbandoned = async () => {
    await db
      .deleteFrom('deployments')
      .where('state', '=', 'ended')
      .where(({ not, exists, selectFrom }) =>
        not(exists(selectFrom('clusters').select('id').whereRef('id', '=', 'deployments.cluster_id'))),
      )
      .where(({ not, exists, selectFrom }) =>
        not(
          exists(
            selectFrom('deployed_clouds')
              .select('cloud_id')
              .whereRef('deployed_clouds.cluster_id', '=', 'deployments.cluster_id'),
          ),
        ),
      )
      .execute()
  }
  return {
    async find(clusterId) {
      const row = await db
        .selectFrom('deployments')
        .select(['owner_id', 'revision', 'state', 'definition_version', 'changed_at', 'ends_at', 'paused_at'])
        .select(['machines', 'drained', 'leaving', 'destination'])
        .where('cluster_id', '=', clusterId)
        .executeTakeFirst()
      if (row === undefined) return undefined
      return {
        clusterId,
        ownerId: row.owner_id,
        revision: row.revision,
        state: row.state,
        definitionVersion: row.definition_version,
        changedAt: row.changed_at,
        endsAt: row.ends_at,
        pausedAt: row.paused_at,
        leaving: row.leaving === null ? [] : JSON.parse(row.leaving),
        destination: row.destination,
        machines: JSON.parse(row.machines),
        drained: JSON.parse(row.drained),
      }
    },
    async order(clusterId) {
      const row = await db
        .selectFrom('deployments')
        .select(['revision', 'state', 'signed as order', 'definition', 'document', 'bundle'])
        .where('cluster_id', '=', clusterId)
        .executeTakeFirst()
      if (row === undefined) return undefined
      const { state, bundle, ...order } = row
      return { cluster: clusterId, ...order, ...(bundle === null || state !== 'running' ? {} : { bundle }) }
    },
    async bundle(clusterId) {
      const query = db.selectFrom('deployments').select('bundle').where('cluster_id', '=', clusterId)
      return (await query.executeTakeFirst())?.bundle ?? null
    },
    async save({ clusterId, ...deployment }, texts) {
      const machines = JSON.stringify(deployment.machines)
      const drained = JSON.stringify(deployment.drained)
      const values = {
        owner_id: deployment.ownerId,
        revision: deployment.revision,
        state: deployment.state,
        definition_version: deployment.definitionVersion,
        changed_at: deployment.changedAt,
        ends_at: deployment.endsAt,
        paused_at: deployment.pausedAt,
        leaving: JSON.stringify(deployment.leaving),
        destination: deployment.destination,
        machines,
        drained,
        ...texts,
        size_bytes: deploymentBytes(machines + drained, texts),
      }
      await db
        .insertInto('deployments')
        .values({ cluster_id: clusterId, ...values })
        .onConflict((conflict) => conflict.column('cluster_id').doUpdateSet(values))
        .execute()
    },
    async amended(clusterId) {
      const query = db.selectFrom('deployments').select('amended').where('cluster_id', '=', clusterId)
      const text = (await query.executeTakeFirst())?.amended ?? null
      return text === null ? undefined : JSON.parse(text)
    },
    async setAmended(clusterId, amended) {
      const text = JSON.stringify(amended)
      await db.updateTable('deployments').set({ amended: text }).where('cluster_id', '=', clusterId).execute()
    },
    async setState(clusterId, state) {
      await db.updateTable('deployments').set({ state }).where('cluster_id', '=', clusterId).execute()
    },
    async overdue(now, after, limit) {
      const rows = await db
        .selectFrom('deployments')
        .select('cluster_id')
        .where('state', '=', 'running')
        .where('ends_at', '<=', now)
        .where('cluster_id', '>', after)
        .orderBy('cluster_id')
        .limit(limit)
        .execute()
      return rows.map((row) => row.cluster_id)
    },
    async runningOf(ownerId) {
      const rows = await db
        .selectFrom('deployments')
        .select('cluster_id')
        .where('owner_id', '=', ownerId)
        .where('state', '=', 'running')
        .orderBy('cluster_id')
        .execute()
      return rows.map((row) => row.cluster_id)
    },
    async liveOf(ownerId) {
      const rows = await db
        .selectFrom('deployments')
        .innerJoin('clusters', 'clusters.id', 'deployments.cluster_id')
        .select('clusters.name')
        .where('deployments.owner_id', '=', ownerId)
        .where('state', '!=', 'ended')
        .orderBy('clusters.name')
        .execute()
      return rows.map(({ name }) => name)
    },
    async abandon(clusterId) {
      await db
        .updateTable('deployments')
        .set((eb) => ({ bundle: null, size_bytes: eb('size_bytes', '-', eb.fn<number>('length', ['bundle'])) }))
        .where('cluster_id', '=', clusterId)
        .where('bundle', 'is not', null)
        .execute()
      await removeAbandoned()
    },
    removeAbandoned,
  }
}

/** Bytes that a deployment takes. */
function deploymentBytes(lists: string, { signed, definition, document, bundle }: DeploymentTexts): number {
  return [lists, signed, definition, document, bundle ?? ''].reduce((sum, text) => sum + Buffer.byteLength(text), 0)
}
