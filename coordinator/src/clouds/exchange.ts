import { isDeepStrictEqual } from 'node:util'
import {
  AgentExchange,
  type AgentExchangeResponse,
  MAX_NOTICES,
  type SeenKeyring,
  type VersionNotice,
} from '@muster/protocol/wire/cloud-agents.ts'
import type { DeploymentRequest } from '@muster/protocol/wire/deployments.ts'
import { MAX_KEYRING_VERSIONS } from '@muster/protocol/wire/keyring.ts'
import type { OwnershipTransfer } from '@muster/protocol/wire/machine-access.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { Value } from 'typebox/value'
import { isGone } from '../clusters/deployment/settle.ts'
import { ApiError } from '../http/api-error.ts'
import { fitAnswer } from '../http/fit-answer.ts'
import { createOneOpenRequest } from '../http/one-open-request.ts'
import { createSightings } from '../machines/sightings.ts'
import { readNotices } from '../market/notices.ts'
import type { OpenRequest } from '../orders/exchange.ts'
import type { Parts } from '../parts.ts'
import type { EnrolledCloud } from '../store/clouds.ts'
import type { CloudCluster } from '../store/deployed-clouds.ts'
import type { Repositories } from '../store/repositories.ts'
import { cloudTopic, keyringTopic } from '../topics.ts'
import { handOverQuestions, lookForQuestions } from './ask-agent.ts'
import { isCloudOnline } from './present.ts'
import { takeNews } from './take-news.ts'

/**
 * Takes what an agent tells, then waits until there is something for it to do, the time is over, or the same agent asks anew.
 *
 * @throws {ApiError} not-signed-in, too-many-streams; what it tells is taken all the same in the latter case
 */
export type ExchangeWithAgent = (
  cloud: EnrolledCloud,
  told: AgentExchange,
  request: OpenRequest,
) => Promise<AgentExchangeResponse>

/** Creates the exchanges of one process. */
export function createAgentExchange(parts: Parts): ExchangeWithAgent {
  const { store, clock, limits } = parts
  const openRequest = createOneOpenRequest(parts, limits.waitingCloudAgents)
  const sightings = createSightings(parts, (tx, seen, at) => tx.clouds.seen(seen, at))

  /** @returns whether there was room for all that it tells */
  const hear = async (cloud: EnrolledCloud, told: AgentExchange): Promise<boolean> => {
    const hasNews = !isCloudOnline(cloud, clock.now()) || !isSilent(cloud, told)
    const isKept = hasNews && (await store.write((tx) => takeNews(parts, tx, cloud, told)))
    if (!isKept) sightings.note(cloud.id)
    return isKept || !hasNews
  }

  return (cloud, told, request) => {
    const { id, ownerId } = cloud
    return openRequest({ id, ownerId, closed: request.closed }, async (wait) => {
      // A newer agent may tell more than is known here.
      Value.Clean(AgentExchange, told)
      const isKept = await hear(cloud, told)
      const holding = new Map(told.received.map(({ cluster, revision }) => [cluster, revision]))
      const known = { received: holding, keyrings: told.keyrings ?? [], access: told.access, owner: told.owner }
      await letGo(parts, cloud, holding)
      if (told.owner === ownerId) await noteFollowed(parts, cloud)
      const { waitMs, isEnabled = cloud.disabledAt === null } = told
      const former = aboutFormer(cloud, isKept)
      forgetNews(told)
      request.release()

      const look = async () => {
        const duty = await readDuty(store.read, cloud, known)
        const asked = await lookForQuestions(parts, id)
        const lists = [duty.fresh, duty.ended, duty.keyrings, duty.access ?? '', duty.newOwner?.accessList ?? '']
        const hasDuty = lists.some(({ length }) => length > 0)
        return { ...asked, isNews: asked.isNews || hasDuty || duty.isEnabled !== isEnabled }
      }
      const topics = [cloudTopic(id), ...known.keyrings.map(({ account }) => keyringTopic(account))]
      const isNews = await wait({ topics, waitMs, look })
      const answer = isNews
        ? await handOver(store.read, cloud, known, request)
        : { isEnabled, deployments: [], ended: [] }
      const notices = await readAgentNotices(store.read, cloud)
      const questions = isNews ? await handOverQuestions(parts, id) : []
      return {
        ...{ ...answer, ...former },
        ...(notices.length === 0 ? {} : { notices }),
        ...(questions.length === 0 ? {} : { consoleRequests: questions }),
      }
    })
  }
}

/** What there is to say about contexts of clusters in a cloud. Its owner is taken for theirs, who may be others. */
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

/** What an answer says about the requests of the agent: who sent the one before, and whether this one was kept. */
function aboutFormer({ agent }: EnrolledCloud, isKept: boolean): Pick<AgentExchangeResponse, 'formerRun' | 'isFull'> {
  const formerRun = agent.report?.run
  return { ...(formerRun === undefined ? {} : { formerRun }), ...(isKept ? {} : { isFull: true }) }
}

/** Whether an agent only says that it is still there. */
function isSilent({ agent }: EnrolledCloud, told: AgentExchange): boolean {
  const { report, catalog, clusters, events, costs = [], amendments = [], failovers = [] } = told
  const isNews =
    catalog !== undefined || [clusters, events, costs, amendments, failovers].some(({ length }) => length > 0)
  return !isNews && isDeepStrictEqual(agent.report, report)
}

/**
 * Newer versions of who may give orders, as many as one answer carries.
 *
 * @param owners - of the cloud and its clusters: the clients of others are none of the agent's business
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

/** They are stored, may be megabytes, and the exchange waits for a minute. */
function forgetNews(told: AgentExchange): void {
  Reflect.deleteProperty(told, 'catalog')
  told.clusters.length = 0
  told.events.length = 0
  Reflect.deleteProperty(told, 'costs')
  Reflect.deleteProperty(told, 'amendments')
  Reflect.deleteProperty(told, 'failovers')
}

/** What an agent has already. */
interface KnownToAgent {
  /** Revisions by cluster. */
  readonly received: ReadonlyMap<string, number>
  readonly keyrings: readonly SeenKeyring[]
  /** Version of who may use the cloud; undefined when it does not want to know. */
  readonly access: number | undefined
  /** The owner that it knows. */
  readonly owner: string | undefined
}

/** What there is for an agent. */
interface Duty {
  readonly isEnabled: boolean
  /** Newer than those that it holds. */
  readonly fresh: readonly CloudCluster[]
  readonly ended: readonly string[]
  readonly keyrings: readonly string[]
  /** A newer list of who may use the cloud. */
  readonly access: string | undefined
  /** Proof that the cloud has another owner than the agent knows. */
  readonly newOwner: OwnershipTransfer | undefined
}

/** @throws {ApiError} not-signed-in - another agent is to take its place, or the cloud was forgotten */
async function readDuty(
  read: Repositories,
  { id, agent }: EnrolledCloud,
  { received: holding, keyrings, access, owner }: KnownToAgent,
): Promise<Duty> {
  const cloud = await read.clouds.byToken(agent.tokenHash)
  if (cloud === undefined) throw new ApiError('not-signed-in')
  const clusters = await read.deployedClouds.clustersOf(id, agent.peer)
  const isUnaware = owner !== undefined && owner !== cloud.ownerId
  const handOver = isUnaware ? (await read.cloudAccess.of(id))?.handOver : null
  // The signer of the offer may be new to the agent, too.
  const owners = [cloud.ownerId, ...clusters.map(({ ownerId }) => ownerId), ...(handOver ? [handOver.from] : [])]
  return {
    isEnabled: cloud.disabledAt === null,
    fresh: clusters.filter((one) => !isGone(one, one.revision) && one.revision > (holding.get(one.clusterId) ?? 0)),
    ended: clusters
      .filter((one) => isGone(one, one.revision) && holding.has(one.clusterId))
      .map(({ clusterId }) => clusterId),
    keyrings: await readKeyrings(read, keyrings, new Set(owners)),
    newOwner: handOver ? { accessList: handOver.accessList, takeOver: handOver.takeOver } : undefined,
    access: access === undefined ? undefined : await read.cloudAccess.after(id, access),
  }
}

/** The agent knows this owner of its cloud. */
async function noteFollowed({ store }: Parts, { id, ownerId, agent }: EnrolledCloud): Promise<void> {
  if ((await store.read.cloudAccess.of(id))?.handOver?.isFollowed !== false) return
  await store.write(async (tx) => {
    // Meanwhile somebody else may have taken it over.
    const isPresent = (await tx.clouds.byToken(agent.tokenHash))?.ownerId === ownerId
    const access = await tx.cloudAccess.of(id)
    if (!isPresent || !access?.handOver) return
    await tx.cloudAccess.set({ ...access, handOver: { ...access.handOver, isFollowed: true } })
  })
}

/** Forgets the part of a cloud in clusters that its agent has forgotten as it was told. */
async function letGo(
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

/** Gives an agent what there is for it. An answer that gets lost is given again, as the agent does not hold it. */
async function handOver(
  read: Repositories,
  cloud: EnrolledCloud,
  known: KnownToAgent,
  { reserve }: OpenRequest,
): Promise<AgentExchangeResponse> {
  const { isEnabled, fresh, ended, keyrings, access, newOwner } = await readDuty(read, cloud, known)
  const { items, bytes } = fitAnswer(fresh)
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
