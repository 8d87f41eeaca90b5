import { isDeepStrictEqual } from 'node:util'
import { MAX_KEYRING_VERSIONS } from '@muster/protocol/wire/accounts/keyring.ts'
import {
  AgentExchange,
  type AgentExchangeResponse,
  MAX_NOTICES,
  type SeenKeyring,
  type VersionNotice,
} from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { DeploymentRequest } from '@muster/protocol/wire/clusters/deployments.ts'
import type { OwnershipTransfer } from '@muster/protocol/wire/machines/machine-access.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { Value } from 'typebox/value'
import { isGone } from '../clusters/deployment/settle.ts'
import { ApiError } from '../http/errors/api-error.ts'
import { fitResponse } from '../http/fit-response.ts'
import { createSingleLongPoll } from '../http/single-long-poll.ts'
import { createLastSeenBatcher } from '../machines/last-seen.ts'
import { readNotices } from '../market/notices.ts'
import type { OpenRequest } from '../orders/exchange.ts'
import type { Parts } from '../parts.ts'
import type { EnrolledCloud } from '../store/clouds/clouds.ts'
import type { CloudCluster } from '../store/clusters/deployed-clouds.ts'
import type { Repositories } from '../store/repositories.ts'
import { cloudTopic, keyringTopic } from '../topics.ts'
import { checkConsoleRequests, deliverConsoleRequests } from './console-requests.ts'
import { isCloudOnline } from './present.ts'
import { storeAgentReport } from './store-report.ts'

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
  const lastSeen = createLastSeenBatcher(parts, (tx, seen, at) => tx.clouds.seen(seen, at))

  /** @returns whether the whole report fit on the disk */
  const recordReport = async (cloud: EnrolledCloud, exchange: AgentExchange): Promise<boolean> => {
    const hasUpdate = !isCloudOnline(cloud, clock.now()) || !isSilent(cloud, exchange)
    const isKept = hasUpdate && (await store.write((tx) => storeAgentReport(parts, tx, cloud, exchange)))
    if (!isKept) lastSeen.note(cloud.id)
    return isKept || !hasUpdate
  }

  return (cloud, exchange, request) => {
    const { id, ownerId } = cloud
    return openRequest({ id, ownerId, closed: request.closed }, async (wait) => {
      // A newer agent may send fields that this version does not know.
      Value.Clean(AgentExchange, exchange)
      const isKept = await recordReport(cloud, exchange)
      const holding = new Map(exchange.received.map(({ cluster, revision }) => [cluster, revision]))
      const known = {
        received: holding,
        keyrings: exchange.keyrings ?? [],
        access: exchange.access,
        owner: exchange.owner,
      }
      await forgetEndedClusters(parts, cloud, holding)
      if (exchange.owner === ownerId) await confirmTransfer(parts, cloud)
      const { waitMs, isEnabled = cloud.disabledAt === null } = exchange
      const former = aboutFormer(cloud, isKept)
      releaseReport(exchange)
      request.release()

      const check = async () => {
        const work = await readPendingWork(store.read, cloud, known)
        const requested = await checkConsoleRequests(parts, id)
        const lists = [work.fresh, work.ended, work.keyrings, work.access ?? '', work.newOwner?.accessList ?? '']
        const hasWork = lists.some(({ length }) => length > 0)
        return { ...requested, hasUpdate: requested.hasUpdate || hasWork || work.isEnabled !== isEnabled }
      }
      const topics = [cloudTopic(id), ...known.keyrings.map(({ account }) => keyringTopic(account))]
      const hasUpdate = await wait({ topics, waitMs, check })
      const response = hasUpdate
        ? await deliverWork(store.read, cloud, known, request)
        : { isEnabled, deployments: [], ended: [] }
      const notices = await readAgentNotices(store.read, cloud)
      const consoleRequests = hasUpdate ? await deliverConsoleRequests(parts, id) : []
      return {
        ...{ ...response, ...former },
        ...(notices.length === 0 ? {} : { notices }),
        ...(consoleRequests.length === 0 ? {} : { consoleRequests }),
      }
    })
  }
}

/**
 * Returns the market notices for the contexts in use in a cloud. The cloud's owner stands in for the clusters' owners.
 */
async function readAgentNotices(read: Repositories, { id, ownerId }: EnrolledCloud): Promise<VersionNotice[]> {
  const contexts = await read.deployedContexts.inCloud(id)
  const noticeFor = await readNotices(
    read,
    contexts.map((context) => context.id),
  )
  const notices = contexts.flatMap((context) => {
    const notice = noticeFor({ ...context, accountId: ownerId })
    return notice === undefined ? [] : [{ ...context, ...notice }]
  })
  return notices.slice(0, MAX_NOTICES)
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
  const { report, catalog, clusters, events, costs = [], amendments = [], failovers = [] } = exchange
  const hasUpdate =
    catalog !== undefined || [clusters, events, costs, amendments, failovers].some(({ length }) => length > 0)
  return !hasUpdate && isDeepStrictEqual(agent.report, report)
}

/**
 * Returns newer keyring versions, up to the limit of one response.
 *
 * @param owners - the owners of the cloud and its clusters; the agent must not see other accounts' keyrings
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

/** Frees the stored parts of a report, which can be megabytes, before the minute-long poll. */
function releaseReport(exchange: AgentExchange): void {
  Reflect.deleteProperty(exchange, 'catalog')
  exchange.clusters.length = 0
  exchange.events.length = 0
  Reflect.deleteProperty(exchange, 'costs')
  Reflect.deleteProperty(exchange, 'amendments')
  Reflect.deleteProperty(exchange, 'failovers')
}

/** The state that an agent already has. */
interface KnownToAgent {
  /** Revisions by cluster. */
  readonly received: ReadonlyMap<string, number>
  readonly keyrings: readonly SeenKeyring[]
  /** Version of the cloud's access list; undefined if the agent does not use one. */
  readonly access: number | undefined
  /** The cloud's owner according to the agent. */
  readonly owner: string | undefined
}

/** The updates that are waiting for an agent. */
interface PendingWork {
  readonly isEnabled: boolean
  /** Clusters with a newer revision than the agent has. */
  readonly fresh: readonly CloudCluster[]
  readonly ended: readonly string[]
  readonly keyrings: readonly string[]
  /** A newer access list. */
  readonly access: string | undefined
  /** Proof of an ownership transfer that the agent has not seen. */
  readonly newOwner: OwnershipTransfer | undefined
}

/** @throws {ApiError} not-signed-in - the agent was revoked or the cloud was deleted */
async function readPendingWork(
  read: Repositories,
  { id, agent }: EnrolledCloud,
  { received: holding, keyrings, access, owner }: KnownToAgent,
): Promise<PendingWork> {
  const cloud = await read.clouds.byToken(agent.tokenHash)
  if (cloud === undefined) throw new ApiError('not-signed-in')
  const clusters = await read.deployedClouds.clustersOf(id, agent.peer)
  const isUnaware = owner !== undefined && owner !== cloud.ownerId
  const transfer = isUnaware ? (await read.cloudAccess.of(id))?.transfer : null
  // The agent may not know the client that signed the transfer either.
  const owners = [cloud.ownerId, ...clusters.map(({ ownerId }) => ownerId), ...(transfer ? [transfer.from] : [])]
  return {
    isEnabled: cloud.disabledAt === null,
    fresh: clusters.filter((one) => !isGone(one, one.revision) && one.revision > (holding.get(one.clusterId) ?? 0)),
    ended: clusters
      .filter((one) => isGone(one, one.revision) && holding.has(one.clusterId))
      .map(({ clusterId }) => clusterId),
    keyrings: await readKeyrings(read, keyrings, new Set(owners)),
    newOwner: transfer ? { accessList: transfer.accessList, takeOver: transfer.takeOver } : undefined,
    access: access === undefined ? undefined : await read.cloudAccess.after(id, access),
  }
}

/** Records that the agent has accepted the cloud's new owner. */
async function confirmTransfer({ store }: Parts, { id, ownerId, agent }: EnrolledCloud): Promise<void> {
  if ((await store.read.cloudAccess.of(id))?.transfer?.isFollowed !== false) return
  await store.write(async (tx) => {
    // The cloud may have been transferred again in the meantime.
    const isPresent = (await tx.clouds.byToken(agent.tokenHash))?.ownerId === ownerId
    const access = await tx.cloudAccess.of(id)
    if (!isPresent || !access?.transfer) return
    await tx.cloudAccess.set({ ...access, transfer: { ...access.transfer, isFollowed: true } })
  })
}

/** Removes a cloud from the ended clusters that its agent has dropped. */
async function forgetEndedClusters(
  { store }: Parts,
  { id, agent }: EnrolledCloud,
  holding: ReadonlyMap<string, number>,
): Promise<void> {
  const isOver = (one: CloudCluster) => isGone(one, one.revision) && !holding.has(one.clusterId)
  if (!(await store.read.deployedClouds.clustersOf(id, agent.peer)).some(isOver)) return
  await store.write(async (tx) => {
    const over = (await tx.deployedClouds.clustersOf(id, agent.peer)).filter(isOver)
    for (const { clusterId } of over) await tx.deployedClouds.remove({ clusterId, cloudId: id })
  })
}

/**
 * Builds the response with an agent's pending work. After a lost response the same work is sent again, because the
 * agent still reports its old revisions.
 */
async function deliverWork(
  read: Repositories,
  cloud: EnrolledCloud,
  known: KnownToAgent,
  { reserve }: OpenRequest,
): Promise<AgentExchangeResponse> {
  const { isEnabled, fresh, ended, keyrings, access, newOwner } = await readPendingWork(read, cloud, known)
  const { items, bytes } = fitResponse(fresh)
  reserve(bytes)
  const deployments: DeploymentRequest[] = []
  for (const { clusterId } of items) {
    const farewell = await read.deployedClouds.farewell({ clusterId, cloudId: cloud.id })
    const order = farewell ?? (await read.deployments.order(clusterId))
    if (order !== undefined) deployments.push(order)
  }
  return {
    isEnabled,
    deployments,
    ended: [...ended],
    ...(keyrings.length === 0 ? {} : { keyrings: [...keyrings] }),
    ...withoutUndefined({ newOwner, access }),
  }
}
