import { isDeepStrictEqual } from 'node:util'
import type { AgentEvent, AgentExchange, ClusterReport } from '@muster/protocol/wire/cloud-agents.ts'
import type { ClusterDayCosts } from '@muster/protocol/wire/costs.ts'
import { takeAmendment } from '../clusters/deployment/amend.ts'
import { countContexts } from '../clusters/deployment/count-contexts.ts'
import { checkHandOvers, takeHandOvers } from '../clusters/deployment/hand-over.ts'
import { noteUse, silentSince } from '../clusters/deployment/history.ts'
import { settleDeployment } from '../clusters/deployment/settle.ts'
import { ApiError } from '../http/api-error.ts'
import type { Parts } from '../parts.ts'
import { hasRoom } from '../storage-quota.ts'
import type { EnrolledCloud } from '../store/clouds.ts'
import type { Transaction } from '../store/store.ts'
import { tellOfCloud } from './change.ts'
import { shareWithUsers } from './share-with-users.ts'

/**
 * Takes down what an agent tells; what is as before is not written. Reports and events of clusters that its cloud has no
 * part in are dropped. On a full disk only what machines do is taken, as far as the reserve allows.
 *
 * @returns whether there was room for all of it
 * @throws {ApiError} not-signed-in - it is no longer believed
 */
export async function takeNews(
  parts: Parts,
  tx: Transaction,
  { agent: { tokenHash } }: EnrolledCloud,
  news: AgentExchange,
): Promise<boolean> {
  const now = parts.clock.now()
  const cloud = await tx.clouds.byToken(tokenHash)
  if (cloud === undefined) throw new ApiError('not-signed-in')
  const { id, agent } = cloud
  const told = whatFits(parts, news)
  if (told === undefined) return false
  const events = told.events.filter(({ number }) => number > agent.eventNumber)
  const eventNumber = Math.max(agent.eventNumber, ...events.map(({ number }) => number))
  const isOther = !isDeepStrictEqual(agent.report, told.report)
  const heard = { report: told.report, seenAt: now, onlineSince: agent.onlineSince ?? now, eventNumber }
  await tx.clouds.update({ ...cloud, agent: { ...agent, ...heard } })
  if (agent.onlineSince === null) await tellOfCloud(tx, cloud, { type: 'cloud-online', at: now, actor: id })
  else if (isOther) await tellOfCloud(tx, cloud, { type: 'cloud-changed', at: now, actor: id })
  await shareWithUsers(tx, cloud, told.report, { at: now })
  const { catalog } = told
  if (catalog !== undefined && !isDeepStrictEqual((await tx.clouds.catalog(id))?.catalog, catalog)) {
    await tx.clouds.saveOffer(id, { catalog, reportedAt: now })
  }
  const changed = new Set<string>()
  for (const report of told.clusters) if (await takeReport(tx, cloud, report, now)) changed.add(report.cluster)
  for (const [clusterId, ofCluster] of Map.groupBy(events, ({ cluster }) => cluster)) {
    if (await takeEvents(tx, cloud, clusterId, ofCluster)) changed.add(clusterId)
  }
  for (const [clusterId, days] of Map.groupBy(told.costs ?? [], ({ cluster }) => cluster)) {
    await takeCosts(tx, cloud, clusterId, days)
  }
  await takeChanges(parts, tx, cloud, told)
  for (const clusterId of changed) await settleDeployment(parts, tx, clusterId, id)
  return told === news
}

/** What owners and agents have changed while the coordinator was away. */
async function takeChanges(
  parts: Parts,
  tx: Transaction,
  cloud: EnrolledCloud,
  { amendments = [], failovers: given = [] }: AgentExchange,
): Promise<void> {
  const failovers = checkHandOvers(given)
  for (const amendment of amendments) await takeAmendment(parts, tx, cloud, amendment, failovers)
  for (const [clusterId, ofCluster] of failovers) await takeHandOvers(parts, tx, cloud, clusterId, ofCluster)
}

/** The part of the news that the disk takes. Events are told again, and an offer that is old is better than none. */
function whatFits(parts: Parts, news: AgentExchange): AgentExchange | undefined {
  if (hasRoom(parts, JSON.stringify(news).length)) return news
  const { catalog: _offer, ...rest } = news
  const states = { ...rest, events: [] }
  return hasRoom(parts, JSON.stringify(states).length, true) ? states : undefined
}

/** @returns whether it says anything new about a cluster of this agent */
async function takeReport(
  tx: Transaction,
  cloud: EnrolledCloud,
  { cluster, revision, ...report }: ClusterReport,
  now: number,
): Promise<boolean> {
  const { id: cloudId, agent } = cloud
  const key = { clusterId: cluster, cloudId }
  const before = await tx.deployedClouds.find(key)
  if (before?.peer !== agent.peer) return false
  await noteUse(tx, before, { report, now, silentSince: silentSince(cloud, now) })
  if (before.reportedRevision === revision && isDeepStrictEqual(before.report, report)) return false
  await tx.deployedClouds.saveReport(key, revision, report)
  const contexts = countContexts(report.machines)
  if (!isDeepStrictEqual(contexts, countContexts(before.report.machines))) await tx.deployedContexts.set(key, contexts)
  return true
}

async function takeCosts(
  tx: Transaction,
  { id: cloudId, agent }: EnrolledCloud,
  clusterId: string,
  days: readonly ClusterDayCosts[],
): Promise<void> {
  const part = await tx.deployedClouds.find({ clusterId, cloudId })
  if (part?.peer !== agent.peer || (await tx.clusters.byId(clusterId)) === undefined) return
  await tx.clusterCosts.save(clusterId, part.name, days)
}

/** @returns whether they are about a cluster of this agent */
async function takeEvents(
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
