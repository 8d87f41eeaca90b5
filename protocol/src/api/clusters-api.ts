import { ClusterMachines } from '../wire/cluster-machines.ts'
import { ClusterMesh } from '../wire/cluster-mesh.ts'
import {
  AuthorizedMachine,
  Cluster,
  type ClusterDefinition,
  ClusterVersion,
  ClusterVersionInfo,
  type NewCluster,
  type NewClusterMachine,
} from '../wire/clusters.ts'
import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import { type ConsoleRequest, SealedConsole } from '../wire/consoles.ts'
import { type Origin, OriginAnswer, type SeenOrigin } from '../wire/contexts.ts'
import { CloudDayCosts } from '../wire/costs.ts'
import { ClusterLogEntry, Deployment, type DeploymentChange, type NewDeployment } from '../wire/deployments.ts'
import { CloudHistory } from '../wire/usage.ts'
import type { PageOptions } from './paging.ts'
import type { CallOptions, Requester, Tagged } from './requester.ts'
import { createSharesApi, type SharesApi, type WhoseOptions, whoseQuery } from './shares-api.ts'

/** Which clusters to list: `name` exactly. */
export interface ClusterListOptions extends PageOptions, WhoseOptions {
  readonly name?: string
}

/** Clusters, who may join them, and their mesh as the coordinator sees it. */
export interface ClustersApi {
  /** With whom definitions are shared. */
  readonly shares: SharesApi
  list(options?: ClusterListOptions): Promise<Page<Cluster>>
  /** Machines of all clusters, one item a cluster. */
  machines(options?: PageOptions): Promise<Page<ClusterMachines>>
  get(clusterId: string, options?: CallOptions): Promise<Tagged<Cluster>>
  /** @throws {ApiError} cluster-name-taken; mesh-off - this coordinator signs no definitions */
  create(cluster: NewCluster, options?: CallOptions): Promise<Tagged<Cluster>>
  /** Publishes a further version. @throws {ApiError} precondition-failed - changed meanwhile */
  define(
    clusterId: string,
    definition: ClusterDefinition,
    etag: string,
    options?: CallOptions,
  ): Promise<Tagged<Cluster>>
  listVersions(clusterId: string, options?: PageOptions): Promise<Page<ClusterVersionInfo>>
  version(clusterId: string, version: number, options?: CallOptions): Promise<ClusterVersion>
  /** Where a copy of one's own comes from; undefined when it is none. */
  origin(clusterId: string, options?: CallOptions): Promise<Origin | undefined>
  /** Notes from where a copy comes, or up to which version the original is known. */
  noteOrigin(clusterId: string, seen: SeenOrigin, options?: CallOptions): Promise<void>
  /** The coordinator leaves the cluster; its members go on with each other until their certificates end. */
  remove(clusterId: string, etag: string, options?: CallOptions): Promise<void>
  /** Lets one machine join. Each call makes a new token. @throws {ApiError} no-such-place, no-free-place, mesh-off */
  authorize(clusterId: string, machine: NewClusterMachine, options?: CallOptions): Promise<AuthorizedMachine>
  /** Cuts a member off; its place can be filled anew. */
  revoke(clusterId: string, peer: string, options?: CallOptions): Promise<void>
  /** @throws {ApiError} mesh-off */
  mesh(clusterId: string, options?: CallOptions): Promise<ClusterMesh>
  /** @throws {ApiError} not-deployed */
  deployment(clusterId: string, options?: CallOptions): Promise<Deployment>
  /** @throws {ApiError} deployment-changed - somebody else was faster; cloud-not-yours, invalid-deployment */
  deploy(clusterId: string, deployment: NewDeployment, options?: CallOptions): Promise<Deployment>
  /**
   * Says which machines take no new work, or pauses the cluster.
   *
   * @throws {ApiError} deployment-changed - somebody else was faster; not-deployed
   */
  revise(clusterId: string, change: DeploymentChange, options?: CallOptions): Promise<Deployment>
  /**
   * Ends all machines of a cluster.
   *
   * @param forgotten - names of clouds whose agents never come back: what may still run there is written off
   */
  undeploy(clusterId: string, forgotten: readonly string[], options?: CallOptions): Promise<Deployment>
  /** Passes a question on to the agent of a cloud, and waits for its answer. @throws {ApiError} agent-silent, slow-down */
  console(clusterId: string, request: ConsoleRequest, options?: CallOptions): Promise<SealedConsole>
  /** Machine time and money by cloud and day, oldest first. @param since - a day in UTC */
  costs(clusterId: string, since: string, options?: CallOptions): Promise<readonly CloudDayCosts[]>
  /** How many machines there were in each cloud. @param hours - at most a week */
  history(clusterId: string, hours: number, options?: CallOptions): Promise<readonly CloudHistory[]>
  /** What agents have told, oldest first, above a number. */
  log(clusterId: string, after: number, options?: CallOptions): Promise<readonly ClusterLogEntry[]>
}

const PATH = `${API_BASE}/clusters`
/** How long the coordinator waits for an agent. */
const AGENT_WAIT_MS = 10_000
const ClusterPage = pageOf(Cluster)
const VersionPage = pageOf(ClusterVersionInfo)
const ClusterCosts = pageOf(CloudDayCosts)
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
      const query = whoseQuery(options)
      return (await send({ signal, method: 'GET', path: PATH, query, answer: ClusterPage })).value
    },
    async machines({ signal, ...query } = {}) {
      const path = `${API_BASE}/cluster-machines`
      return (await send({ signal, method: 'GET', path, query, answer: ClusterMachinesPage })).value
    },
    get: (clusterId, options) => send({ ...options, method: 'GET', path: pathOf(clusterId), answer: Cluster }),
    create: (body, options) =>
      send({ ...options, method: 'POST', path: PATH, body, answer: Cluster, isIdempotent: true }),
    define: (clusterId, body, ifMatch, options) =>
      send({ ...options, method: 'PUT', path: pathOf(clusterId, '/definition'), body, ifMatch, answer: Cluster }),
    async listVersions(clusterId, { signal, ...query } = {}) {
      const path = pathOf(clusterId, '/versions')
      return (await send({ signal, method: 'GET', path, query, answer: VersionPage })).value
    },
    async version(clusterId, version, options) {
      const path = pathOf(clusterId, `/versions/${version}`)
      return (await send({ ...options, method: 'GET', path, answer: ClusterVersion })).value
    },
    async origin(clusterId, options) {
      const path = pathOf(clusterId, '/origin')
      return (await send({ ...options, method: 'GET', path, answer: OriginAnswer })).value.origin
    },
    noteOrigin: (clusterId, body, options) =>
      run({ ...options, method: 'PUT', path: pathOf(clusterId, '/origin'), body }),
    async remove(clusterId, ifMatch, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(clusterId), ifMatch })
    },
    async authorize(clusterId, body, options) {
      const path = pathOf(clusterId, '/machines')
      return (await send({ ...options, method: 'POST', path, body, answer: AuthorizedMachine })).value
    },
    async revoke(clusterId, peer, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(clusterId, `/members/${encodeURIComponent(peer)}`) })
    },
    async mesh(clusterId, options) {
      return (await send({ ...options, method: 'GET', path: pathOf(clusterId, '/mesh'), answer: ClusterMesh })).value
    },
    async deployment(clusterId, options) {
      const path = pathOf(clusterId, '/deployment')
      return (await send({ ...options, method: 'GET', path, answer: Deployment })).value
    },
    async deploy(clusterId, body, options) {
      const path = pathOf(clusterId, '/deployment')
      return (await send({ ...options, method: 'PUT', path, body, answer: Deployment })).value
    },
    async revise(clusterId, body, options) {
      const path = pathOf(clusterId, '/deployment')
      return (await send({ ...options, method: 'PATCH', path, body, answer: Deployment })).value
    },
    async undeploy(clusterId, forgotten, options) {
      const query = forgotten.length === 0 ? {} : { forget: forgotten.join(',') }
      const path = pathOf(clusterId, '/deployment')
      return (await send({ ...options, method: 'DELETE', path, query, answer: Deployment })).value
    },
    async console(clusterId, body, options) {
      const call = {
        ...options,
        method: 'POST',
        path: pathOf(clusterId, '/console'),
        body,
        answer: SealedConsole,
      } as const
      return (await send({ ...call, extraMs: AGENT_WAIT_MS })).value
    },
    async costs(clusterId, since, options) {
      const path = pathOf(clusterId, '/costs')
      return (await send({ ...options, method: 'GET', path, query: { since }, answer: ClusterCosts })).value.items
    },
    async history(clusterId, hours, options) {
      const path = pathOf(clusterId, '/history')
      return (await send({ ...options, method: 'GET', path, query: { hours }, answer: ClusterHistory })).value.items
    },
    async log(clusterId, after, options) {
      const query = { after }
      const path = pathOf(clusterId, '/log')
      return (await send({ ...options, method: 'GET', path, query, answer: ClusterLog })).value.items
    },
  }
}
