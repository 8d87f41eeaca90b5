import { isSingletonService } from '@muster/clusters/failover/singletons.ts'
import type { DeploymentProgress } from '@muster/clusters/status/deployment-progress.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'

/**
 * Overall state of a deployment.
 * - `silent`: an agent is offline, so some data is stale
 * - `ready`: all machines are ready
 * - `drained`: ready, except for drained machines
 * - `failed`: stuck until the user intervenes
 * - `growing`, `shrinking`: scaling up or down
 * - `waiting`: the missing machines are blocked from launching
 * - `ending`, `ended`: the whole cluster is stopping or has stopped
 */
export type DeploymentState =
  | 'silent'
  | 'ready'
  | 'drained'
  | 'failed'
  | 'growing'
  | 'waiting'
  | 'shrinking'
  | 'ending'
  | 'ended'

/** Returns a deployment's overall state. It is never `ready` while an agent with machines is offline. */
export function stateOfDeployment(deployment: Deployment, progress: DeploymentProgress): DeploymentState {
  if (deployment.state !== 'running') return deployment.state
  if (silentClouds(deployment).length > 0) return 'silent'
  if (progress.isDone) return progress.services.some(({ drained }) => drained > 0) ? 'drained' : 'ready'
  if (progress.isStuck) return 'failed'
  const { services } = progress
  if (services.some((one) => one.starting > 0 || one.ready + one.drained + one.waiting < one.desired)) return 'growing'
  return services.some(({ waiting }) => waiting > 0) ? 'waiting' : 'shrinking'
}

/** Returns the names of clouds that have machines and an offline agent. */
export function silentClouds({ clouds, machines }: Deployment): readonly string[] {
  const isUsed = (name: string) => machines.some(({ cloud, count }) => cloud === name && count > 0)
  return clouds.filter((one) => !one.isOnline && (one.machines.length > 0 || isUsed(one.name))).map(({ name }) => name)
}

/** A singleton machine in a cloud whose agent is offline. */
export interface SilentMachine {
  readonly service: string
  readonly cloud: string
}

/** Returns the singleton machines that may still be running in an offline cloud and could fail over to another. */
export function silentMachines(
  { services }: Pick<ClusterDefinition, 'services'>,
  { machines, clouds }: Pick<Deployment, 'machines' | 'clouds'>,
): readonly SilentMachine[] {
  const silent = new Set(clouds.filter(({ isOnline }) => !isOnline).map(({ name }) => name))
  return services.filter(isSingletonService).flatMap(({ name }) => {
    const own = machines.filter(({ service }) => service === name)
    const mayRun = own.filter(({ count, leftIn, isLost }) => count > 0 || (leftIn !== undefined && isLost !== true))
    const unknown = mayRun.filter(({ cloud }) => silent.has(cloud))
    return own.length < 2 ? [] : unknown.map(({ cloud }) => ({ service: name, cloud }))
  })
}
