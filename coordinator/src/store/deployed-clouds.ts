import type { DeploymentRequest, MachineReport, NeededMachines } from '@muster/protocol/wire/deployments.ts'
import type { CloudPhase } from '@muster/protocol/wire/scaling.ts'
import type { ClusterUse } from '@muster/protocol/wire/usage.ts'
import type { Selectable } from 'kysely'
import type { DeployedCloudsTable } from './cluster-tables.ts'
import { prepareQuery } from './prepared-query.ts'
import type { Db } from './query.ts'

/** What an agent has told of a cluster. */
export interface ClusterNews {
  readonly machines: readonly MachineReport[]
  readonly needed?: readonly NeededMachines[]
  readonly phase?: CloudPhase
  readonly use?: ClusterUse
  readonly problem?: string
}

/** Names the part that one cloud has in one cluster. */
export interface DeployedCloudKey {
  readonly clusterId: string
  readonly cloudId: string
}

/** The part of one cloud in one cluster. */
export interface StoredDeployedCloud extends DeployedCloudKey {
  /** In the definition. */
  readonly name: string
  /** Agent that the definition names. */
  readonly peer: string
  /** `leaving`: nothing of the cluster is to be left there. `forgotten`: the same, and nobody waits for it. */
  readonly state: DeployedCloudsTable['state']
  /** That its agent follows; null before its first report. */
  readonly reportedRevision: number | null
  readonly machineCount: number
  readonly report: ClusterNews
  /** Of the end of its own that it was given; null while it follows the deployment. */
  readonly farewellRevision: number | null
}

/** A cluster as an agent has to know it, without its texts. */
export interface CloudCluster
  extends Pick<StoredDeployedCloud, 'clusterId' | 'state' | 'reportedRevision' | 'machineCount'> {
  readonly ownerId: string
  /** The newest for this agent. */
  readonly revision: number
  /** Of its texts. */
  readonly bytes: number
}

/** Which clouds take part in which clusters, and what their agents have told. */
export interface DeployedCloudStore {
  ofCluster(clusterId: string): Promise<readonly StoredDeployedCloud[]>
  find(key: DeployedCloudKey): Promise<StoredDeployedCloud | undefined>
  /** Clusters of one cloud whose definition names its present agent. */
  clustersOf(cloudId: string, peer: string): Promise<readonly CloudCluster[]>
  /** Names of clusters that may have machines in a cloud, unless that was written off. @param ownerId - @default of everybody */
  usersOf(cloudId: string, ownerId?: string): Promise<readonly string[]>
  /** Gives a cloud a part in a cluster, or a new agent in the one that it has; what was told stays. */
  assign(part: Pick<StoredDeployedCloud, 'clusterId' | 'cloudId' | 'name' | 'peer'>): Promise<void>
  /** Gives an agent an end of its own, since the cluster goes on without it. @param farewell - the last that it gets */
  dismiss(key: DeployedCloudKey, farewell: DeploymentRequest): Promise<void>
  farewell(key: DeployedCloudKey): Promise<DeploymentRequest | undefined>
  setState(key: DeployedCloudKey, state: StoredDeployedCloud['state']): Promise<void>
  saveReport(key: DeployedCloudKey, revision: number, report: ClusterNews): Promise<void>
  remove(key: DeployedCloudKey): Promise<void>
}

/** Creates the queries. */
export function createDeployedCloudStore(db: Db): DeployedCloudStore {
  const clustersOf = prepareQuery(db, (cloudId: string, peer: string) =>
    db
      .selectFrom('deployed_clouds')
      .innerJoin('deployments', 'deployments.cluster_id', 'deployed_clouds.cluster_id')
      .select([
        'deployed_clouds.cluster_id as clusterId',
        'deployed_clouds.state as state',
        'deployments.owner_id as ownerId',
        'size_bytes as bytes',
        'deployed_clouds.revision as reportedRevision',
        'machine_count as machineCount',
      ])
      .select((eb) => eb.fn.coalesce('farewell_revision', 'deployments.revision').as('revision'))
      .where('cloud_id', '=', cloudId)
      .where('peer', '=', peer)
      .orderBy('deployed_clouds.cluster_id'),
  )
  const update = (key: DeployedCloudKey) =>
    db.updateTable('deployed_clouds').where('cluster_id', '=', key.clusterId).where('cloud_id', '=', key.cloudId)
  return {
    async ofCluster(clusterId) {
      const query = db.selectFrom('deployed_clouds').selectAll().where('cluster_id', '=', clusterId)
      return (await query.orderBy('name').orderBy('cloud_id').execute()).map(fromRow)
    },
    async find({ clusterId, cloudId }) {
      const query = db.selectFrom('deployed_clouds').selectAll().where('cluster_id', '=', clusterId)
      const row = await query.where('cloud_id', '=', cloudId).executeTakeFirst()
      return row === undefined ? undefined : fromRow(row)
    },
    clustersOf,
    async usersOf(cloudId, ownerId) {
      const query = db
        .selectFrom('deployed_clouds')
        .innerJoin('deployments', 'deployments.cluster_id', 'deployed_clouds.cluster_id')
        .innerJoin('clusters', 'clusters.id', 'deployed_clouds.cluster_id')
        .select('clusters.name')
        .where('cloud_id', '=', cloudId)
        .where('deployed_clouds.state', '!=', 'forgotten')
        .where('deployments.state', '!=', 'ended')
        .orderBy('clusters.name')
      const own = ownerId === undefined ? query : query.where('clusters.owner_id', '=', ownerId)
      return (await own.execute()).map(({ name }) => name)
    },
    async assign({ clusterId, cloudId, name, peer }) {
      const values = { name, peer, state: 'serving', farewell: null, farewell_revision: null } as const
      const nothing = { revision: null, machine_count: 0, report: JSON.stringify({ machines: [] }) }
      await db
        .insertInto('deployed_clouds')
        .values({ cluster_id: clusterId, cloud_id: cloudId, ...values, ...nothing })
        .onConflict((conflict) => conflict.columns(['cluster_id', 'cloud_id']).doUpdateSet(values))
        .execute()
    },
    async dismiss(key, farewell) {
      const text = JSON.stringify(farewell)
      await update(key).set({ farewell: text, farewell_revision: farewell.revision }).execute()
    },
    async farewell({ clusterId, cloudId }) {
      const query = db.selectFrom('deployed_clouds').select('farewell').where('cluster_id', '=', clusterId)
      const text = (await query.where('cloud_id', '=', cloudId).executeTakeFirst())?.farewell ?? null
      return text === null ? undefined : JSON.parse(text)
    },
    async setState(key, state) {
      await update(key).set({ state }).execute()
    },
    async saveReport(key, revision, report) {
      const machine_count = report.machines.length
      await update(key)
        .set({ revision, machine_count, report: JSON.stringify(report) })
        .execute()
    },
    async remove({ clusterId, cloudId }) {
      const query = db.deleteFrom('deployed_clouds').where('cluster_id', '=', clusterId)
      await query.where('cloud_id', '=', cloudId).execute()
    },
  }
}

function fromRow(row: Selectable<DeployedCloudsTable>): StoredDeployedCloud {
  return {
    clusterId: row.cluster_id,
    cloudId: row.cloud_id,
    name: row.name,
    peer: row.peer,
    state: row.state,
    reportedRevision: row.revision,
    machineCount: row.machine_count,
    report: JSON.parse(row.report),
    farewellRevision: row.farewell_revision,
  }
}
