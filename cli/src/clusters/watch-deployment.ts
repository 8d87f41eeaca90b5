import { type DeploymentProgress, deploymentProgress } from '@muster/clusters/status/deployment-progress.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import type { ClusterLogEntry, Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import type { CliDeps } from '../deps.ts'
import { progressLine } from './format-deployment.ts'

/** Minimum and maximum poll interval. Polling backs off while nothing changes. */
const MIN_POLL_INTERVAL_MS = 250
const MAX_POLL_INTERVAL_MS = 4000

/** The final state of a watched deployment. */
export interface WatchedDeployment {
  readonly deployment: Deployment
  readonly progress: DeploymentProgress
}

/** A deployment that can be polled, at the coordinator or at a cloud agent. */
export interface DeploymentSource {
  deployment(): Promise<Deployment>
  /** Returns the events since the previous call, oldest first. */
  newEvents(): Promise<readonly ClusterLogEntry[]>
}

/** Polls the coordinator. @param after - sequence number of the last event already seen */
export function coordinatorSource(deps: CliDeps, api: ApiClient, clusterId: string, after: number): DeploymentSource {
  let last = after
  return {
    deployment: () => api.clusters.deployment(clusterId, { signal: deps.signal }),
    async newEvents() {
      const entries = await readLog(deps, api, clusterId, last)
      last = entries.at(-1)?.number ?? last
      return entries
    },
  }
}

/** Fetches all log entries after the given sequence number, oldest first. */
export async function readLog(
  deps: CliDeps,
  api: ApiClient,
  clusterId: string,
  after: number,
): Promise<readonly ClusterLogEntry[]> {
  const entries: ClusterLogEntry[] = []
  for (;;) {
    const last = entries.at(-1)?.number ?? after
    const more = await api.clusters.log(clusterId, last, { signal: deps.signal })
    if (more.length === 0) return entries
    entries.push(...more)
  }
}

/** Formats an event as cloud, machine and message. For a problem, the provider's details follow below. */
export function logLines({ cloud, machine, text, details, isProblem }: ClusterLogEntry): string {
  const head = [cloud, machine, text].filter((part) => part !== undefined).map(printable)
  const below = isProblem && details !== undefined ? details.trimEnd().split('\n').map(printable) : []
  return [`${isProblem ? '! ' : ''}${head.join('  ')}`, ...below.map((line) => `    ${line}`)].join('\n')
}

/**
 * Prints a deployment's progress until it settles: all machines are ready, contexts have failed, or a cluster that is
 * being deleted has no machines left.
 */
export async function watchDeployment(
  deps: CliDeps,
  source: DeploymentSource,
  { definition }: Pick<Cluster, 'definition'>,
): Promise<WatchedDeployment> {
  const { terminal, clock, signal } = deps
  const lastPrinted = new Map<string, string>()
  let pauseMs = MIN_POLL_INTERVAL_MS
  const printIfChanged = (topic: string, text: string) => {
    if (lastPrinted.get(topic) === text) return
    if (text !== '') terminal.note(text)
    lastPrinted.set(topic, text)
    pauseMs = MIN_POLL_INTERVAL_MS
  }
  for (;;) {
    const deployment = await source.deployment()
    for (const entry of await source.newEvents()) terminal.note(logLines(entry))
    for (const { name, problem, isOnline, machines } of deployment.clouds) {
      const silence = isOnline || machines.length === 0 ? '' : 'its agent is offline'
      const status = problem ?? silence
      printIfChanged(name, status === '' ? '' : `! ${name}  ${printable(status)}`)
    }
    const progress = deploymentProgress(deployment, definition)
    printIfChanged('', progressLine(progress))
    const isOver = deployment.state === 'running' ? progress.isDone || progress.isStuck : deployment.state === 'ended'
    if (isOver) return { deployment, progress }
    await clock.sleep(pauseMs, signal)
    pauseMs = Math.min(2 * pauseMs, MAX_POLL_INTERVAL_MS)
  }
}
