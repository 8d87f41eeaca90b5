import { replacementsOf } from '@muster/clusters/operations/replacements.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { AgentAnswer } from '@muster/protocol/wire/agent-questions.ts'
import type { ClusterReport } from '@muster/protocol/wire/cloud-agents.ts'
import type { ClusterView } from '@muster/protocol/wire/cluster-orders.ts'
import type { CloudDayCosts, DayCosts } from '@muster/protocol/wire/costs.ts'
import type { ClusterLogEntry, DeployedCloud } from '@muster/protocol/wire/deployments.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { EventBook } from '../exchange/event-book.ts'
import { type AskColleague, type Colleague, colleaguesOf } from './colleagues.ts'

/** From where an owner's questions are answered. */
export interface ViewSources {
  /** What agents of other clouds have told last, by cluster and peer: shown while they are silent. */
  readonly heard: Map<string, Extract<AgentAnswer, { readonly type: 'report' }>>
  readonly events: Pick<EventBook, 'ofCluster'>
  readonly coordinator: string
  readonly ask: AskColleague
  /** What there is of a cluster in this cloud. */
  reportOf(deployment: Deployment): ClusterReport
  /** What a cluster has taken in this cloud on each day. */
  costsOf(cluster: string): readonly DayCosts[]
  /** Epoch milliseconds. */
  now(): number
}

/** Clouds whose last report is kept. */
const MAX_HEARD = 100
const SILENT = 'its agent does not answer the one that was asked'

/** Under which the last report of an agent is kept. */
export function heardKey(cluster: string, { peer }: Colleague): string {
  return `${cluster} ${peer}`
}

/** This cloud's part of a cluster, as the coordinator would show it. */
export function ownCloud(deployment: Deployment, { reportOf, now }: ViewSources): DeployedCloud {
  const { cluster: _cluster, ...report } = reportOf(deployment)
  const ending = report.machines.length === 0 ? 'gone' : 'waiting'
  return {
    name: deployment.cloud,
    isOnline: true,
    seenAt: isoTime(now()),
    ...report,
    ...(deployment.isEnding ? { ending } : {}),
  }
}

/** A cluster in all its clouds: their agents are asked, and those that are silent are shown as such. */
export async function viewCluster(
  deployment: Deployment,
  sources: ViewSources,
  signal: AbortSignal,
): Promise<ClusterView> {
  const { cluster, name, definition, definitionVersion, revision, isEnding, machines, drained, signedAt } = deployment
  const others = colleaguesOf(deployment).map((colleague) => cloudOf(colleague, deployment, sources, signal))
  const clouds = [ownCloud(deployment, sources), ...(await Promise.all(others))]
  const isOver = clouds.every(({ ending }) => ending === 'gone')
  const replacements = deployment.amendment === undefined ? [] : replacementsOf(deployment.amendment.amendment)
  return {
    id: cluster,
    name,
    version: definitionVersion,
    definition,
    coordinator: sources.coordinator,
    amendment: numberOf(deployment),
    ...(replacements.length === 0 ? {} : { replacements }),
    deployment: {
      revision,
      state: isOver ? 'ended' : isEnding ? 'ending' : 'running',
      definitionVersion,
      changedAt: isoTime(signedAt),
      machines: isEnding ? [] : [...machines],
      drained: [...drained],
      ...(deployment.isPaused && !isEnding ? { isPaused: true } : {}),
      ...(deployment.leaving.length > 0 && !isEnding ? { leaving: [...deployment.leaving] } : {}),
      ...(deployment.destination !== undefined && !isEnding ? { destination: deployment.destination } : {}),
      clouds: clouds.toSorted((left, right) => compareStrings(left.name, right.name)),
    },
  }
}

/** The part of another cloud; while its agent is silent, as it was told last. */
async function cloudOf(
  colleague: Colleague,
  deployment: Deployment,
  { ask, heard }: ViewSources,
  signal: AbortSignal,
): Promise<DeployedCloud> {
  const name = colleague.cloud
  const key = heardKey(deployment.cluster, colleague)
  const latest = await ask(deployment.cluster, colleague, { type: 'report' }, signal)
  const answer = latest ?? heard.get(key)
  if (answer === undefined) return { name, isOnline: false, machines: [], trouble: SILENT }
  heard.delete(key)
  heard.set(key, answer)
  const [oldest] = heard.keys()
  if (heard.size > MAX_HEARD && oldest !== undefined) heard.delete(oldest)
  // Who follows another amendment has not heard of the last one.
  const { revision, ...cloud } = answer.cloud
  const isSame = answer.amendment === numberOf(deployment) && revision !== undefined
  return { ...cloud, name, isOnline: latest !== undefined, ...(isSame ? { revision } : {}) }
}

/** Events of this cloud in a cluster above a number. */
export function ownEvents(
  { cluster, cloud }: Deployment,
  after: number,
  { events }: Pick<ViewSources, 'events'>,
): ClusterLogEntry[] {
  return events.ofCluster(cluster, after).map(({ cluster: _cluster, ...event }) => ({ cloud, ...event }))
}

/** Events of all clouds, in the order in which they happened. @param after - numbers of the last known ones, by cloud */
export async function collectEvents(
  deployment: Deployment,
  after: Readonly<Record<string, number>>,
  sources: ViewSources,
  signal: AbortSignal,
): Promise<ClusterLogEntry[]> {
  const others = colleaguesOf(deployment).map(async (colleague) => {
    const question = { type: 'events', after: after[colleague.cloud] ?? 0 } as const
    const answer = await sources.ask(deployment.cluster, colleague, question, signal)
    return (answer?.events ?? []).map((event) => ({ ...event, cloud: colleague.cloud }))
  })
  const own = ownEvents(deployment, after[deployment.cloud] ?? 0, sources)
  return [own, ...(await Promise.all(others))].flat().toSorted((left, right) => compareStrings(left.at, right.at))
}

/** What a cluster has taken in this cloud. @param since - a day */
export function ownCosts(
  { cluster }: Deployment,
  since: string,
  { costsOf }: Pick<ViewSources, 'costsOf'>,
): DayCosts[] {
  return costsOf(cluster).filter(({ day }) => day >= since)
}

/** The same in all clouds whose agents answer, oldest first. */
export async function collectCosts(
  deployment: Deployment,
  since: string,
  sources: ViewSources,
  signal: AbortSignal,
): Promise<CloudDayCosts[]> {
  const others = colleaguesOf(deployment).map(async (colleague) => {
    const answer = await sources.ask(deployment.cluster, colleague, { type: 'costs', since }, signal)
    return (answer?.days ?? []).map((day) => ({ cloud: colleague.cloud, ...day }))
  })
  const own = ownCosts(deployment, since, sources).map((day) => ({ cloud: deployment.cloud, ...day }))
  return [own, ...(await Promise.all(others))].flat().toSorted((left, right) => compareStrings(left.day, right.day))
}

/** Number of the amendment that is followed; 0 without one. */
export function numberOf({ amendment }: Deployment): number {
  return amendment?.amendment.number ?? 0
}
