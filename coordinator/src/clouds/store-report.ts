import { isDeepStrictEqual } from 'node:util'
import type { AgentEvent, AgentExchange, ClusterReport } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { ClusterDayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import { clusterActivity } from '../activity.ts'
import { countContexts } from '../clusters/deployment/count-contexts.ts'
import { recordUsage, silentSince } from '../clusters/deployment/history.ts'
import { settleDeployment } from '../clusters/deployment/settle.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import { hasDiskSpace } from '../storage-quota.ts'
import type { EnrolledCloud } from '../store/clouds/clouds.ts'
import type { Transaction } from '../store/store.ts'
import { emitCloudEvent } from './change.ts'
import { shareWithUsers } from './share-with-users.ts'

/**
 * Stores the changed parts of an agent's report. Reports and events for clusters that are not deployed in its cloud are
 * dropped. On a full disk, only machine states are stored, as far as the reserve allows.
 *
 * @returns whether everything was stored
 * @throws {ApiError} not-signed-in - the agent was revoked
 */
export async function storeAgentReport(
  parts: Parts,
  tx: Transaction,
  { agent: { tokenHash } }: EnrolledCloud,
  update: AgentExchange,
): Promise<boolean> {
  const now = parts.clock.now()
  const cloud = await tx.clouds.byToken(tokenHash)
  if (cloud === undefined) throw new ApiError('not-signed-in')
  const { id, agent } = cloud
  const exchange = whatFits(parts, update)
  if (exchange === undefined) return false
  const events = exchange.events.filter(({ number }) => number > agent.eventNumber)
  const eventNumber = Math.max(agent.eventNumber, ...events.map(({ number }) => number))
  const isOther = !isDeepStrictEqual(agent.report, exchange.report)
  const received = { report: exchange.report, seenAt: now, onlineSince: agent.onlineSince ?? now, eventNumber }
  await tx.clouds.update({ ...cloud, agent: { ...agent, ...received } })
  if (agent.onlineSince === null) await emitCloudEvent(tx, cloud, { type: 'cloud-online', at: now, actor: id })
  else if (isOther) await emitCloudEvent(tx, cloud, { type: 'cloud-changed', at: now, actor: id })
  await shareWithUsers(tx, cloud, exchange.report, { at: now })
  const { catalog } = exchange
  if (catalog !== undefined && !isDeepStrictEqual((await tx.clouds.catalog(id))?.catalog, catalog)) {
    await tx.clouds.saveCatalog(id, { catalog, reportedAt: now })
  }
  const changed = new Set<string>()
  for (const report of exchange.clusters)
    if (await storeClusterReport(tx, cloud, report, now)) changed.add(report.cluster)
  for (const [clusterId, ofCluster] of Map.groupBy(events, ({ cluster }) => cluster)) {
    if (await storeEvents(tx, cloud, clusterId, ofCluster)) changed.add(clusterId)
  }
  for (const [clusterId, days] of Map.groupBy(exchange.costs ?? [], ({ cluster }) => cluster)) {
    await storeCosts(tx, cloud, clusterId, days)
  }
  for (const clusterId of changed) await settleDeployment(parts, tx, clusterId, id)
  return exchange === update
}

/**
 * Returns the part of a report that fits on the disk. The agent resends events, and the previous catalog remains
 * usable.
 */
function whatFits(parts: Parts, update: AgentExchange): AgentExchange | undefined {
  if (hasDiskSpace(parts, JSON.stringify(update).length)) return update
  const { catalog: _catalog, ...rest } = update
  const states = { ...rest, events: [] }
  return hasDiskSpace(parts, JSON.stringify(states).length, true) ? states : undefined
}

/** @returns whether the report changed the state of one of this agent's clusters */
async function storeClusterReport(
  tx: Transaction,
  cloud: EnrolledCloud,
  { cluster, revision, ...report }: ClusterReport,
  now: number,
): Promise<boolean> {
  const { id: cloudId, agent } = cloud
  const key = { clusterId: cluster, cloudId }
  const before = await tx.deployedClouds.find(key)
  if (before?.peer !== agent.peer) return false
  await recordUsage(tx, before, { report, now, silentSince: silentSince(cloud, now) })
  if (before.reportedRevision === revision && isDeepStrictEqual(before.report, report)) return false
  await tx.deployedClouds.saveReport(key, revision, report)
  await tx.metricCounters.increment(clusterActivity(before.report.machines, report.machines))
  const contexts = countContexts(report.machines)
  if (!isDeepStrictEqual(contexts, countContexts(before.report.machines))) await tx.deployedContexts.set(key, contexts)
  return true
}

async function storeCosts(
  tx: Transaction,
  { id: cloudId, agent }: EnrolledCloud,
  clusterId: string,
  days: readonly ClusterDayCosts[],
): Promise<void> {
  const part = await tx.deployedClouds.find({ clusterId, cloudId })
  if (part?.peer !== agent.peer || (await tx.clusters.byId(clusterId)) === undefined) return
  await tx.clusterCosts.save(clusterId, part.name, days)
}

/** @returns whether the events belong to one of this agent's clusters */
async function storeEvents(
  tx: Transaction,
  { id: cloudId, agent }: EnrolledCloud,
  clusterId: string,
  events: readonly AgentEvent[],
): Promise<boolean> {
  const part = await tx.deployedClouds.find({ clusterId, cloudId })
  if (part?.peer !== agent.peer || (await tx.clusters.byId(clusterId)) === undefined) return false
  const entries = events.map(({ number: _number, cluster: _cluster, ...entry }) => ({ cloud: part.name, ...entry }))
  await tx.clusterLog.append(clusterId, entries)
  return true
}
