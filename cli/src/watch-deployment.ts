import { type DeploymentProgress, deploymentProgress } from '@muster/clusters/status/deployment-progress.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Cluster } from '@muster/protocol/wire/clusters.ts'
import type { ClusterLogEntry, Deployment } from '@muster/protocol/wire/deployments.ts'
import { progressLine } from './deployment-tables.ts'
import type { CliWorld } from './world.ts'

/** Between two looks at a deployment: soon after something has happened, then less and less often. */
const SOON_MS = 250
const LATER_MS = 4000

/** A deployment after it was watched. */
export interface WatchedDeployment {
  readonly deployment: Deployment
  readonly progress: DeploymentProgress
}

/** Where a deployment is looked at: the coordinator, or a cloud agent. */
export interface DeploymentSource {
  deployment(): Promise<Deployment>
  /** What has happened since the last call, oldest first. */
  news(): Promise<readonly ClusterLogEntry[]>
}

/** The coordinator. @param after - number of the last entry of the log that is known */
export function coordinatorSource(world: CliWorld, api: ApiClient, clusterId: string, after: number): DeploymentSource {
  let last = after
  return {
    deployment: () => api.clusters.deployment(clusterId, { signal: world.signal }),
    async news() {
      const entries = await readLog(world, api, clusterId, last)
      last = entries.at(-1)?.number ?? last
      return entries
    },
  }
}

/** Entries of a cluster's log above a number, to the end; oldest first. */
export async function readLog(
  world: CliWorld,
  api: ApiClient,
  clusterId: string,
  after: number,
): Promise<readonly ClusterLogEntry[]> {
  const entries: ClusterLogEntry[] = []
  for (;;) {
    const last = entries.at(-1)?.number ?? after
    const more = await api.clusters.log(clusterId, last, { signal: world.signal })
    if (more.length === 0) return entries
    entries.push(...more)
  }
}

/** One entry for people: where, which machine, what; troubles with the cloud's own words below. */
export function logLines({ cloud, machine, text, details, isTrouble }: ClusterLogEntry): string {
  const head = [cloud, machine, text].filter((part) => part !== undefined).map(printable)
  const below = isTrouble && details !== undefined ? details.trimEnd().split('\n').map(printable) : []
  return [`${isTrouble ? '! ' : ''}${head.join('  ')}`, ...below.map((line) => `    ${line}`)].join('\n')
}

/**
 * Shows what happens to a deployment until nothing more is to be expected: all machines are ready, contexts have failed, or
 * none is left of a cluster that ends.
 */
export async function watchDeployment(
  world: CliWorld,
  source: DeploymentSource,
  { definition }: Pick<Cluster, 'definition'>,
): Promise<WatchedDeployment> {
  const { terminal, clock, signal } = world
  const said = new Map<string, string>()
  let pauseMs = SOON_MS
  const sayOnce = (topic: string, text: string) => {
    if (said.get(topic) === text) return
    if (text !== '') terminal.note(text)
    said.set(topic, text)
    pauseMs = SOON_MS
  }
  for (;;) {
    const deployment = await source.deployment()
    for (const entry of await source.news()) terminal.note(logLines(entry))
    for (const { name, trouble, isOnline, machines } of deployment.clouds) {
      const silence = isOnline || machines.length === 0 ? '' : 'its agent is silent'
      const words = trouble ?? silence
      sayOnce(name, words === '' ? '' : `! ${name}  ${printable(words)}`)
    }
    const progress = deploymentProgress(deployment, definition)
    sayOnce('', progressLine(progress))
    const isOver = deployment.state === 'running' ? progress.isDone || progress.isStuck : deployment.state === 'ended'
    if (isOver) return { deployment, progress }
    await clock.sleep(pauseMs, signal)
    pauseMs = Math.min(2 * pauseMs, LATER_MS)
  }
}
