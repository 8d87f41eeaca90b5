import type {
  DeployedMachines,
  Deployment,
  DeploymentRequest,
  DrainedMachines,
} from '@muster/protocol/wire/clusters/deployments.ts'
import type { Db } from '../query.ts'

/** A cluster's desired machine counts and deployment state. The signed documents are read separately. */
export interface StoredDeployment {
  readonly clusterId: string
  readonly ownerId: string
  readonly revision: number
  readonly state: Deployment['state']
  readonly definitionVersion: number
  readonly changedAt: number
  /** When the machines are deleted automatically, in epoch ms; null for never. */
  readonly endsAt: number | null
  /** When the owner paused the cluster; null if it is not paused. */
  readonly pausedAt: number | null
  /** Names of the clouds that the owner is moving workers out of. */
  readonly leaving: readonly string[]
  /** Name of the cloud where their replacements start first; null if none. */
  readonly destination: string | null
  readonly machines: readonly DeployedMachines[]
  readonly drained: Readonly<DrainedMachines>
}

/** The latest amendment that agents have submitted; see `protocol/src/wire/clusters/cluster-orders.ts`. */
export interface SettledAmendment {
  /** The revision that it amends. */
  readonly base: number
  readonly number: number
  /** The revision that it became; null if it was discarded. */
  readonly revision: number | null
}

/** The documents that are sent to agents. */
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

/** Queries for deployments. Each cluster has one, which each new revision overwrites. */
export interface DeploymentStore {
  find(clusterId: string): Promise<StoredDeployment | undefined>
  /** Returns the deployment as it is sent to agents. An ending deployment has no bundle. */
  order(clusterId: string): Promise<DeploymentRequest | undefined>
  bundle(clusterId: string): Promise<string | null>
  save(deployment: StoredDeployment, texts: DeploymentTexts): Promise<void>
  amended(clusterId: string): Promise<SettledAmendment | undefined>
  setAmended(clusterId: string, amended: SettledAmendment): Promise<void>
  setState(clusterId: string, state: StoredDeployment['state']): Promise<void>
  /**
   * Returns the ids of up to `limit` running clusters whose end time has passed, sorted.
   *
   * @param after - the last id of the previous page
   */
  overdue(now: number, after: string, limit: number): Promise<readonly string[]>
  /** Returns the ids of an account's running clusters. */
  runningOf(ownerId: string): Promise<readonly string[]>
  /** Names of an account's clusters that may have machines. */
  liveOf(ownerId: string): Promise<readonly string[]>
  /** Trims a deleted cluster's deployment to what a written-off agent needs if it comes back. */
  abandon(clusterId: string): Promise<void>
  /** Deletes ended deployments that no cluster or agent refers to. */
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

/** Returns a deployment's stored size in bytes. */
function deploymentBytes(lists: string, { signed, definition, document, bundle }: DeploymentTexts): number {
  return [lists, signed, definition, document, bundle ?? ''].reduce((sum, text) => sum + Buffer.byteLength(text), 0)
}
