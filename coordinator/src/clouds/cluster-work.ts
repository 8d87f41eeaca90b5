import type {
  AgentExchange,
  AgentExchangeResponse,
  ReceivedDeployment,
} from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { DeploymentRequest } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { decideAccess } from '../access.ts'
import { isOutOfSync, isWrittenOffRunning } from '../clusters/deployment/restore.ts'
import { isGone } from '../clusters/deployment/settle.ts'
import { fitResponse } from '../http/fit-response.ts'
import type { OpenRequest } from '../orders/exchange.ts'
import type { Parts } from '../parts.ts'
import { nameAudiences } from '../sharing/audience.ts'
import { readPerson } from '../sharing/person.ts'
import type { EnrolledCloud } from '../store/clouds/clouds.ts'
import type { CloudCluster } from '../store/clusters/deployed-clouds.ts'
import type { RefusedUpload } from '../store/clusters/refused-uploads.ts'
import type { Repositories } from '../store/repositories.ts'

/** The clusters that an agent has. */
export interface AgentClusters {
  /** By cluster id. */
  readonly received: ReadonlyMap<string, ReceivedDeployment>
  /** Ids of the clusters that this exchange reports as deleted, with all their machines. */
  readonly emptied: ReadonlySet<string>
}

/** The differences between an agent's clusters and the stored ones. */
export interface ClusterWork {
  /** Clusters with a newer revision than the agent has. */
  readonly fresh: readonly CloudCluster[]
  /** Ids of the clusters that the agent can forget. */
  readonly ended: readonly string[]
  /** Ids of the clusters that the agent should upload. */
  readonly missing: readonly string[]
}

/** Extracts what must be kept of an exchange during its long poll. */
export function agentClustersOf({ received, clusters }: AgentExchange): AgentClusters {
  const emptied = clusters.filter(({ isEnding, machines }) => isEnding === true && machines.length === 0)
  return {
    received: new Map(received.map((one) => [one.cluster, one])),
    emptied: new Set(emptied.map(({ cluster }) => cluster)),
  }
}

/** Compares an agent's clusters with the stored ones. @param now - epoch ms */
export function findClusterWork(
  { received, emptied }: AgentClusters,
  stored: readonly CloudCluster[],
  refused: readonly RefusedUpload[],
  now: number,
): ClusterWork {
  const byId = new Map(stored.map((one) => [one.clusterId, one]))
  const isEnded = ({ cluster }: ReceivedDeployment) => {
    const one = byId.get(cluster)
    return one === undefined ? emptied.has(cluster) : isGone(one)
  }
  // The head's agent waits for the others to report that their workers are gone, so they must keep responding.
  const isAwaited = ({ cluster }: ReceivedDeployment) => {
    const one = byId.get(cluster)
    return one?.isEnding === true && one.farewellRevision === null
  }
  const isRefused = ({ cluster, digest }: ReceivedDeployment) =>
    refused.some((one) => one.clusterId === cluster && one.digest === digest && (one.retryAt ?? Infinity) > now)
  const agentCopy = [...received.values()]
  const live = stored.filter((one) => !isGone(one) && !isWrittenOffRunning(one))
  const fresh = live.filter(
    (one) => (one.farewellRevision ?? one.revision) > (received.get(one.clusterId)?.revision ?? 0),
  )
  return {
    fresh,
    ended: agentCopy.filter((one) => isEnded(one) && !isAwaited(one)).map(({ cluster }) => cluster),
    missing: agentCopy
      .filter((one) => isOutOfSync(one, byId.get(one.cluster)) && !isEnded(one) && !isRefused(one))
      .map(({ cluster }) => cluster),
  }
}

/**
 * Reads the statements that an agent lacks, as many as fit in one response.
 *
 * @param attempt - the number of times that the same work was delivered before
 */
export async function deliverClusterWork(
  { store: { read }, clock }: Parts,
  cloud: EnrolledCloud,
  work: ClusterWork,
  { reserve, attempt }: Pick<OpenRequest, 'reserve'> & { readonly attempt: number },
): Promise<Pick<AgentExchangeResponse, 'deployments' | 'ended' | 'missing'>> {
  // Each attempt starts with another item, so that one that the agent refuses cannot block those behind it.
  const rotate = <T>(all: readonly T[]) => [...all.slice(attempt % all.length), ...all.slice(0, attempt % all.length)]
  const { items, bytes } = fitResponse(rotate(work.fresh))
  reserve(bytes)
  const deployments: DeploymentRequest[] = []
  for (const { clusterId, ownerId } of items) {
    const request =
      (await read.deployedClouds.farewell({ clusterId, cloudId: cloud.id })) ?? (await readRequest(read, clusterId))
    const user = await describeUser(read, ownerId, cloud.id, clock.now())
    if (request !== undefined) deployments.push({ ...request, ...withoutUndefined({ user }) })
  }
  return {
    deployments,
    ended: [...work.ended],
    ...withoutUndefined({ missing: rotate(work.missing)[0] }),
  }
}

/** The latest revision. An agent needs no secrets to delete machines, so an ending one has no bundle. */
async function readRequest(read: Repositories, cluster: string): Promise<DeploymentRequest | undefined> {
  const deployment = await read.deployments.find(cluster)
  const stored = await read.deployments.texts(cluster)
  // A revision that was stored between the two reads is delivered in the next exchange.
  if (deployment === undefined || stored === undefined) return undefined
  if ((await read.deployments.find(cluster))?.revision !== deployment.revision) return undefined
  const { bundle, ...texts } = stored
  return {
    cluster,
    revision: deployment.revision,
    ...texts,
    ...(bundle === null || deployment.desired.isEnding ? {} : { bundle }),
  }
}

/** An account's login, and the id and name of its group that the cloud is shared with. Agents do not know the members. */
async function describeUser(
  read: Repositories,
  accountId: string,
  cloudId: string,
  now: number,
): Promise<DeploymentRequest['user']> {
  const account = await read.accounts.byId(accountId)
  if (account === undefined) return undefined
  const { audiences } = decideAccess(await readPerson(read, { accountId, requestedAt: now }), 'use')
  const groups = audiences.filter((audience) => audience !== accountId)
  const shares = [...(await read.shares.strongest([cloudId], groups)).values()]
  const names = await nameAudiences(
    read,
    shares.map(({ audience }) => audience),
  )
  return { login: account.login, groups: [...new Set([...names].flat())] }
}

/** Deletes the rows that only mattered while the agent had a cluster, or a different copy of it. */
export async function forgetObsolete(
  { store }: Parts,
  { id: cloudId, agent }: EnrolledCloud,
  { received }: AgentClusters,
): Promise<void> {
  const findObsolete = async (read: Repositories) => {
    const stored = await read.deployedClouds.clustersOf(cloudId, agent.peer)
    const refusals = (await read.refusedUploads.ofCloud(cloudId)).filter(({ clusterId, digest }) => {
      const agentCopy = received.get(clusterId)
      const served = stored.find((one) => one.clusterId === clusterId)
      return agentCopy?.digest !== digest || !isOutOfSync(agentCopy, served)
    })
    const dropped = stored.filter((one) => (isGone(one) || isWrittenOffRunning(one)) && !received.has(one.clusterId))
    return { refusals, dropped }
  }
  if (Object.values(await findObsolete(store.read)).every(({ length }) => length === 0)) return
  await store.write(async (tx) => {
    const { refusals, dropped } = await findObsolete(tx)
    for (const { clusterId } of refusals) await tx.refusedUploads.remove(cloudId, clusterId)
    for (const { clusterId } of dropped) await tx.deployedClouds.remove({ clusterId, cloudId })
  })
}
