import { isDeepStrictEqual } from 'node:util'
import { digestText } from '@muster/contexts/context/digest.ts'
import { MAX_KEYRING_VERSIONS } from '@muster/protocol/wire/accounts/keyring.ts'
import {
  AgentExchange,
  type AgentExchangeResponse,
  type SeenKeyring,
} from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { Value } from 'typebox/value'
import { decideAccess } from '../access.ts'
import { restoreCluster } from '../clusters/deployment/restore.ts'
import { ApiError } from '../http/errors/api-error.ts'
import { createSingleLongPoll } from '../http/single-long-poll.ts'
import { createLastSeenBatcher } from '../machines/last-seen.ts'
import type { OpenRequest } from '../orders/exchange.ts'
import type { Parts } from '../parts.ts'
import { readPerson } from '../sharing/person.ts'
import type { EnrolledCloud } from '../store/clouds/clouds.ts'
import type { Repositories } from '../store/repositories.ts'
import { cloudTopic, keyringTopic } from '../topics.ts'
import {
  type AgentClusters,
  agentClustersOf,
  type ClusterWork,
  deliverClusterWork,
  findClusterWork,
  forgetObsolete,
} from './cluster-work.ts'
import { checkConsoleRequests, deliverConsoleRequests } from './console-requests.ts'
import { isCloudOnline } from './present.ts'
import { storeAgentReport } from './store-report.ts'

/** How often the same work ends a long poll early. The second time makes up for a lost response. */
const URGENT_ATTEMPTS = 2

/**
 * Stores an agent's report, then long-polls until there is work for it, the timeout expires, or the same agent sends a
 * new request.
 *
 * @throws {ApiError} not-signed-in; too-many-streams - the report is still stored
 */
export type ExchangeWithAgent = (
  cloud: EnrolledCloud,
  exchange: AgentExchange,
  request: OpenRequest,
) => Promise<AgentExchangeResponse>

/** Creates the handler for cloud agents' exchanges. */
export function createAgentExchange(parts: Parts): ExchangeWithAgent {
  const { store, clock, limits } = parts
  const openRequest = createSingleLongPoll(parts, limits.waitingCloudAgents)
  const redeliveries = createRedeliveries()
  const lastSeen = createLastSeenBatcher(parts, (tx, seen, at) => tx.clouds.seen(seen, at))

  /** @returns whether the whole report fit on the disk */
  const recordReport = async (cloud: EnrolledCloud, exchange: AgentExchange): Promise<boolean> => {
    const hasUpdate = !isCloudOnline(cloud, clock.now()) || !isSilent(cloud, exchange)
    const isKept = hasUpdate && (await store.write((tx) => storeAgentReport(parts, tx, cloud, exchange)))
    if (!isKept) lastSeen.note(cloud.id)
    return isKept || !hasUpdate
  }

  const respond = async (cloud: EnrolledCloud, known: KnownToAgent, request: OpenRequest) => {
    const work = await readPendingWork(parts, cloud, known)
    return await deliverWork(parts, cloud, work, { ...request, attempt: redeliveries.count(cloud.id, keyOf(work)) })
  }

  return (cloud, exchange, request) => {
    const { id, ownerId } = cloud
    return openRequest({ id, ownerId, closed: request.closed }, async (wait) => {
      // A newer agent may send fields that this version does not know.
      Value.Clean(AgentExchange, exchange)
      // First, so that the report on the uploaded cluster can be stored.
      await restoreCluster(parts, cloud, exchange)
      const isKept = await recordReport(cloud, exchange)
      const known = {
        clusters: agentClustersOf(exchange),
        keyrings: exchange.keyrings ?? [],
        access: exchange.access,
      }
      await forgetObsolete(parts, cloud, known.clusters)
      const { waitMs, isEnabled = cloud.disabledAt === null } = exchange
      const former = aboutFormer(cloud, isKept)
      releaseReport(exchange)
      request.release()

      let hasWork = false
      const check = async () => {
        const work = await readPendingWork(parts, cloud, known)
        const requested = await checkConsoleRequests(parts, id)
        const key = keyOf(work)
        hasWork = key !== undefined
        const isUrgent = redeliveries.isUrgent(id, key) || work.isEnabled !== isEnabled
        return { ...requested, hasUpdate: requested.hasUpdate || isUrgent }
      }
      const topics = [cloudTopic(id), ...known.keyrings.map(({ account }) => keyringTopic(account))]
      const hasUpdate = await wait({ topics, waitMs, check })
      const isDue = hasUpdate || (hasWork && !request.closed.aborted && !parts.stopping.aborted)
      const response = isDue ? await respond(cloud, known, request) : { isEnabled, deployments: [], ended: [] }
      const consoleRequests = hasUpdate ? await deliverConsoleRequests(parts, id) : []
      return {
        ...{ ...response, ...former },
        ...(consoleRequests.length === 0 ? {} : { consoleRequests }),
      }
    })
  }
}

/**
 * Returns the response fields that identify the agent process behind the previous request, and flag a report that was
 * not stored.
 */
function aboutFormer({ agent }: EnrolledCloud, isKept: boolean): Pick<AgentExchangeResponse, 'formerRun' | 'isFull'> {
  const formerRun = agent.report?.run
  return { ...(formerRun === undefined ? {} : { formerRun }), ...(isKept ? {} : { isFull: true }) }
}

/** Whether the exchange is only a heartbeat. */
function isSilent({ agent }: EnrolledCloud, exchange: AgentExchange): boolean {
  const { report, catalog, clusters, events, costs = [] } = exchange
  const hasUpdate = catalog !== undefined || [clusters, events, costs].some(({ length }) => length > 0)
  return !hasUpdate && isDeepStrictEqual(agent.report, report)
}

/**
 * Returns newer keyring versions, up to the limit of one response.
 *
 * @param owners - the owners of the cloud, its clusters and its volumes; the agent must not see other accounts' keyrings
 */
async function readKeyrings(
  read: Repositories,
  known: readonly SeenKeyring[],
  owners: ReadonlySet<string>,
): Promise<readonly string[]> {
  const newer: string[] = []
  for (const { account, version } of known) {
    if (newer.length >= MAX_KEYRING_VERSIONS) break
    if (owners.has(account)) newer.push(...(await read.keyrings.after(account, version)))
  }
  return newer.slice(0, MAX_KEYRING_VERSIONS)
}

/** Frees the stored parts of a report, which can be megabytes, before the long poll. */
function releaseReport(exchange: AgentExchange): void {
  Reflect.deleteProperty(exchange, 'catalog')
  Reflect.deleteProperty(exchange, 'upload')
  exchange.clusters.length = 0
  exchange.events.length = 0
  Reflect.deleteProperty(exchange, 'costs')
}

/** The state that an agent already has. */
interface KnownToAgent {
  readonly clusters: AgentClusters
  readonly keyrings: readonly SeenKeyring[]
  /** Version of the cloud's access list; undefined if the agent does not use one. */
  readonly access: number | undefined
}

/** The updates that are waiting for an agent. */
interface PendingWork {
  readonly isEnabled: boolean
  readonly clusters: ClusterWork
  readonly keyrings: readonly string[]
  /** A newer access list. */
  readonly access: string | undefined
}

/** @throws {ApiError} not-signed-in - the agent was revoked or the cloud was deleted */
async function readPendingWork(
  { store: { read }, clock }: Parts,
  { id, agent }: EnrolledCloud,
  { clusters: agentCopy, keyrings, access }: KnownToAgent,
): Promise<PendingWork> {
  const cloud = await read.clouds.byToken(agent.tokenHash)
  if (cloud === undefined) throw new ApiError('not-signed-in')
  const clusters = await read.deployedClouds.clustersOf(id, agent.peer)
  const owners = [cloud.ownerId, ...clusters.map(({ ownerId }) => ownerId)]
  owners.push(...(await findVolumeOwners(read, cloud, new Set(owners), clock.now())))
  return {
    isEnabled: cloud.disabledAt === null,
    clusters: findClusterWork(agentCopy, clusters, await read.refusedUploads.ofCloud(id), clock.now()),
    keyrings: await readKeyrings(read, keyrings, new Set(owners)),
    access: access === undefined ? undefined : await read.cloudAccess.after(id, access),
  }
}

/**
 * The guests who have volumes in a cloud but no cluster. Its agent needs their keyrings to verify a deletion. Only those
 * who may use the cloud count, because an agent can report anything.
 */
async function findVolumeOwners(
  read: Repositories,
  { id, agent }: EnrolledCloud,
  known: ReadonlySet<string>,
  requestedAt: number,
): Promise<readonly string[]> {
  const owners: string[] = []
  for (const accountId of new Set(agent.report?.volumes?.map(({ account }) => account)).difference(known)) {
    const access = decideAccess(await readPerson(read, { accountId, requestedAt }), 'use')
    if ((await read.clouds.find(access, id)) !== undefined) owners.push(accountId)
  }
  return owners
}

/** Identifies pending work; undefined if there is none. */
function keyOf({ clusters: { fresh, ...clusters }, keyrings, access }: PendingWork): string | undefined {
  const revisions = fresh.map(({ clusterId, revision }) => [clusterId, revision])
  const items = [revisions, ...Object.values(clusters), keyrings, access ?? '']
  return items.some(({ length }) => length > 0) ? digestText(JSON.stringify(items)) : undefined
}

/**
 * Builds the response with an agent's pending work. After a lost response the same work is sent again, because the
 * agent still reports its old revisions.
 */
async function deliverWork(
  parts: Parts,
  cloud: EnrolledCloud,
  { isEnabled, clusters, keyrings, access }: PendingWork,
  request: OpenRequest & { readonly attempt: number },
): Promise<AgentExchangeResponse> {
  return {
    isEnabled,
    ...(await deliverClusterWork(parts, cloud, clusters, request)),
    ...(keyrings.length === 0 ? {} : { keyrings: [...keyrings] }),
    ...withoutUndefined({ access }),
  }
}

/**
 * Counts how often each agent has been sent the same work. An agent that refuses something keeps reporting that it lacks
 * it, and would otherwise get it again at once, forever. It is still included in every response.
 */
interface Redeliveries {
  /** Whether this work should end a long poll. @param key - identifies the work; undefined if there is none */
  isUrgent(cloudId: string, key: string | undefined): boolean
  /** Counts a delivery. @returns the number of earlier deliveries of the same work */
  count(cloudId: string, key: string | undefined): number
}

/** Creates the counter. It is kept in memory, because forgetting it costs only two responses. */
function createRedeliveries(): Redeliveries {
  const last = new Map<string, { readonly key: string; readonly attempts: number }>()
  const attemptsOf = (cloudId: string, key: string | undefined) => {
    const delivered = last.get(cloudId)
    if (key === undefined) last.delete(cloudId)
    return delivered !== undefined && delivered.key === key ? delivered.attempts : 0
  }
  return {
    isUrgent: (cloudId, key) => attemptsOf(cloudId, key) < URGENT_ATTEMPTS && key !== undefined,
    count(cloudId, key) {
      const attempts = attemptsOf(cloudId, key)
      if (key !== undefined) last.set(cloudId, { key, attempts: attempts + 1 })
      return attempts
    },
  }
}
