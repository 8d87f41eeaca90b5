import { FoundUser } from '../wire/clusters/cloud-access.ts'
import { Cloud } from '../wire/clusters/cloud-agents.ts'
import { ClusterMesh } from '../wire/clusters/cluster-mesh.ts'
import { ClusterMachines, ClusterStatus, DeploymentWithStatus } from '../wire/clusters/cluster-status.ts'
import {
  Cluster,
  type ClusterDefinition,
  ClusterVersion,
  ClusterVersionInfo,
  JoinToken,
  type NewCluster,
  type NewClusterMachine,
} from '../wire/clusters/clusters.ts'
import { type ConsoleRequest, SealedConsole } from '../wire/clusters/consoles.ts'
import { CloudDayCosts } from '../wire/clusters/costs.ts'
import { ClusterLogEntry, Deployment } from '../wire/clusters/deployments.ts'
import { MemberNetworks } from '../wire/clusters/member-networks.ts'
import { ClusterOverview } from '../wire/clusters/overview.ts'
import { SignedCluster, type SignedClusterChange } from '../wire/clusters/signed-clusters.ts'
import { CloudHistory } from '../wire/clusters/usage.ts'
import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import type { PageOptions } from './paging.ts'
import type { CallOptions, Requester, Tagged } from './requester.ts'
import { createSharesApi, type OwnerFilter, ownerQuery, type SharesApi } from './shares-api.ts'

/** Filters for listing clusters. `name` must match exactly. */
export interface ClusterListOptions extends PageOptions, OwnerFilter {
  readonly name?: string
}

/** Clusters, their deployments and members, and the coordinator's view of their mesh. */
export interface ClustersApi {
  /** Sharing of definitions. */
  readonly shares: SharesApi
  list(options?: ClusterListOptions): Promise<Page<Cluster>>
  /** Lists the overviews of the clusters that the account owns or co-administers. */
  overviews(options?: PageOptions): Promise<Page<ClusterOverview>>
  /** A cluster's health, ssh command, jobs, costs and machines. */
  overview(clusterId: string, options?: CallOptions): Promise<ClusterOverview>
  /** Lists the machines of all clusters, one item per cluster. */
  machines(options?: PageOptions): Promise<Page<ClusterMachines>>
  get(clusterId: string, options?: CallOptions): Promise<Tagged<Cluster>>
  /** @throws {ApiError} cluster-name-taken; mesh-off - this coordinator does not serve clusters */
  create(cluster: NewCluster, options?: CallOptions): Promise<Tagged<Cluster>>
  /** Saves a new version of the definition. @throws {ApiError} precondition-failed - it was changed concurrently */
  define(
    clusterId: string,
    definition: ClusterDefinition,
    etag: string,
    options?: CallOptions,
  ): Promise<Tagged<Cluster>>
  listVersions(clusterId: string, options?: PageOptions): Promise<Page<ClusterVersionInfo>>
  version(clusterId: string, version: number, options?: CallOptions): Promise<ClusterVersion>
  /** The clouds of the signed definition, named as its owner names them. Co-administrators plan with these. */
  clouds(clusterId: string, options?: CallOptions): Promise<readonly Cloud[]>
  /** The current keys of a user whom the owner wants to make a co-administrator. @throws {ApiError} unknown-person */
  userKeys(clusterId: string, login: string, options?: CallOptions): Promise<FoundUser>
  /**
   * Deletes the cluster on the coordinator. Its members stay connected to each other until their certificates expire.
   */
  remove(clusterId: string, etag: string, options?: CallOptions): Promise<void>
  /**
   * Reserves a slot for one machine. Each call issues a new token. Use `authorizeMachine`, which also signs its admission.
   *
   * @throws {ApiError} not-signed, no-such-slot, no-free-slot, mesh-off
   */
  authorize(clusterId: string, machine: NewClusterMachine, options?: CallOptions): Promise<JoinToken>
  /** Revokes a member, which frees its slot. */
  revoke(clusterId: string, peer: string, options?: CallOptions): Promise<void>
  /** @throws {ApiError} mesh-off */
  mesh(clusterId: string, options?: CallOptions): Promise<ClusterMesh>
  /** Queries the network paths of the machines that were joined by hand. */
  network(clusterId: string, options?: CallOptions): Promise<MemberNetworks>
  /** The status of a cluster and its machines, whether or not it is deployed. */
  status(clusterId: string, options?: CallOptions): Promise<ClusterStatus>
  /** @throws {ApiError} not-deployed */
  deployment(clusterId: string, options?: CallOptions): Promise<DeploymentWithStatus>
  /** The signed statements that a cluster runs on. They are unverified: use `readCluster`. @throws {ApiError} mesh-off */
  signed(clusterId: string, options?: CallOptions): Promise<SignedCluster>
  /**
   * Submits a signed definition and deployment. Repeating a request that has succeeded changes nothing.
   *
   * @throws {ApiError} deployment-changed - a concurrent change won; wrong-statement, cloud-not-yours,
   * invalid-deployment
   */
  submit(clusterId: string, change: SignedClusterChange, options?: CallOptions): Promise<void>
  /**
   * Stops waiting for agents that are permanently gone to delete their machines. While the deployment is running, this
   * works only for all of its clouds at once.
   */
  writeOff(clusterId: string, clouds: readonly string[], options?: CallOptions): Promise<Deployment>
  /**
   * Relays a console request to a cloud's agent and waits for the response.
   *
   * @throws {ApiError} agent-silent, slow-down
   */
  console(clusterId: string, request: ConsoleRequest, options?: CallOptions): Promise<SealedConsole>
  /** Machine time and cost by cloud and day, oldest first. @param since - a day in UTC */
  costs(clusterId: string, since: string, options?: CallOptions): Promise<readonly CloudDayCosts[]>
  /** Machine counts over time in each cloud. @param hours - at most a week */
  history(clusterId: string, hours: number, options?: CallOptions): Promise<readonly CloudHistory[]>
  /** The agents' events after a given number, oldest first. With `last` (at most 200), only that many of the newest. */
  log(
    clusterId: string,
    after: number,
    options?: CallOptions & { readonly last?: number },
  ): Promise<readonly ClusterLogEntry[]>
}

const PATH = `${API_BASE}/clusters`
/** How long the coordinator waits for an agent. */
const AGENT_WAIT_MS = 10_000
const ClusterPage = pageOf(Cluster)
const VersionPage = pageOf(ClusterVersionInfo)
const ClusterClouds = pageOf(Cloud)
const ClusterCosts = pageOf(CloudDayCosts)
const OverviewPage = pageOf(ClusterOverview)
const ClusterMachinesPage = pageOf(ClusterMachines)
const ClusterHistory = pageOf(CloudHistory)
const ClusterLog = pageOf(ClusterLogEntry)

/** `ClustersApi` over a requester. */
export function createClustersApi(requester: Requester): ClustersApi {
  const { send, run } = requester
  const pathOf = (clusterId: string, rest = '') => `${PATH}/${encodeURIComponent(clusterId)}${rest}`
  return {
    shares: createSharesApi(requester, PATH),
    async list({ signal, ...options } = {}) {
      const query = ownerQuery(options)
      return (await send({ signal, method: 'GET', path: PATH, query, response: ClusterPage })).value
    },
    async overviews({ signal, ...query } = {}) {
      const path = `${API_BASE}/cluster-overviews`
      return (await send({ signal, method: 'GET', path, query, response: OverviewPage })).value
    },
    async overview(clusterId, options) {
      const path = pathOf(clusterId, '/overview')
      return (await send({ ...options, method: 'GET', path, response: ClusterOverview })).value
    },
    async machines({ signal, ...query } = {}) {
      const path = `${API_BASE}/cluster-machines`
      return (await send({ signal, method: 'GET', path, query, response: ClusterMachinesPage })).value
    },
    get: (clusterId, options) => send({ ...options, method: 'GET', path: pathOf(clusterId), response: Cluster }),
    create: (body, options) =>
      send({ ...options, method: 'POST', path: PATH, body, response: Cluster, isIdempotent: true }),
    define: (clusterId, body, ifMatch, options) =>
      send({ ...options, method: 'PUT', path: pathOf(clusterId, '/definition'), body, ifMatch, response: Cluster }),
    async listVersions(clusterId, { signal, ...query } = {}) {
      const path = pathOf(clusterId, '/versions')
      return (await send({ signal, method: 'GET', path, query, response: VersionPage })).value
    },
    async version(clusterId, version, options) {
      const path = pathOf(clusterId, `/versions/${version}`)
      return (await send({ ...options, method: 'GET', path, response: ClusterVersion })).value
    },
    async clouds(clusterId, options) {
      const path = pathOf(clusterId, '/clouds')
      return (await send({ ...options, method: 'GET', path, response: ClusterClouds })).value.items
    },
    async userKeys(clusterId, login, options) {
      const path = pathOf(clusterId, '/user-keys')
      return (await send({ ...options, method: 'GET', path, query: { with: login }, response: FoundUser })).value
    },
    async remove(clusterId, ifMatch, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(clusterId), ifMatch })
    },
    async authorize(clusterId, body, options) {
      const path = pathOf(clusterId, '/machines')
      return (await send({ ...options, method: 'POST', path, body, response: JoinToken })).value
    },
    async revoke(clusterId, peer, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(clusterId, `/members/${encodeURIComponent(peer)}`) })
    },
    async mesh(clusterId, options) {
      return (await send({ ...options, method: 'GET', path: pathOf(clusterId, '/mesh'), response: ClusterMesh })).value
    },
    async network(clusterId, options) {
      return (await send({ ...options, method: 'GET', path: pathOf(clusterId, '/network'), response: MemberNetworks }))
        .value
    },
    async status(clusterId, options) {
      const path = pathOf(clusterId, '/status')
      return (await send({ ...options, method: 'GET', path, response: ClusterStatus })).value
    },
    async deployment(clusterId, options) {
      const path = pathOf(clusterId, '/deployment')
      return (await send({ ...options, method: 'GET', path, response: DeploymentWithStatus })).value
    },
    async signed(clusterId, options) {
      const path = pathOf(clusterId, '/signed')
      return (await send({ ...options, method: 'GET', path, response: SignedCluster })).value
    },
    submit: (clusterId, body, options) => run({ ...options, method: 'PUT', path: pathOf(clusterId, '/signed'), body }),
    async writeOff(clusterId, clouds, options) {
      const query = { forget: clouds.join(',') }
      const path = pathOf(clusterId, '/deployment')
      return (await send({ ...options, method: 'DELETE', path, query, response: Deployment })).value
    },
    async console(clusterId, body, options) {
      const call = {
        ...options,
        method: 'POST',
        path: pathOf(clusterId, '/console'),
        body,
        response: SealedConsole,
      } as const
      return (await send({ ...call, extraMs: AGENT_WAIT_MS })).value
    },
    async costs(clusterId, since, options) {
      const path = pathOf(clusterId, '/costs')
      return (await send({ ...options, method: 'GET', path, query: { since }, response: ClusterCosts })).value.items
    },
    async history(clusterId, hours, options) {
      const path = pathOf(clusterId, '/history')
      return (await send({ ...options, method: 'GET', path, query: { hours }, response: ClusterHistory })).value.items
    },
    async log(clusterId, after, { last, ...options } = {}) {
      const query = { after, last }
      const path = pathOf(clusterId, '/log')
      return (await send({ ...options, method: 'GET', path, query, response: ClusterLog })).value.items
    },
  }
}
