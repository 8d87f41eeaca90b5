import { isSingleInstance } from '@muster/clusters/failover/one-machine.ts'
import type { DeploymentProgress } from '@muster/clusters/status/deployment-progress.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/deployments.ts'

/**
 * `silent` what is known of some machines is old · `ready` · `drained` the same, but for machines that take no work ·
 * `failed` nothing more happens by itself · `growing` machines are on their way · `shrinking` only fewer are wanted ·
 * `waiting` those that are missing are kept from being started · `ending`, `ended` of the whole cluster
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

/** How a deployment is as a whole. Machines of a silent agent are not said to be ready. */
export function stateOfDeployment(deployment: Deployment, progress: DeploymentProgress): DeploymentState {
  if (deployment.state !== 'running') return deployment.state
  if (silentClouds(deployment).length > 0) return 'silent'
  if (progress.isDone) return progress.services.some(({ drained }) => drained > 0) ? 'drained' : 'ready'
  if (progress.isStuck) return 'failed'
  const { services } = progress
  if (services.some((one) => one.starting > 0 || one.ready + one.drained + one.waiting < one.desired)) return 'growing'
  return services.some(({ waiting }) => waiting > 0) ? 'waiting' : 'shrinking'
}

/** Names of clouds with machines, whose agents do not answer. */
export function silentClouds({ clouds, machines }: Deployment): readonly string[] {
  const isUsed = (name: string) => machines.some(({ cloud, count }) => cloud === name && count > 0)
  return clouds.filter((one) => !one.isOnline && (one.machines.length > 0 || isUsed(one.name))).map(({ name }) => name)
}

/** The one machine of a service, in a cloud that does not answer. */
export interface SilentMachine {
  readonly service: string
  readonly cloud: string
}

/** Machines that may still run where nobody can be asked, and could be in another cloud. */
export function silentMachines(
  { services }: Pick<ClusterDefinition, 'services'>,
  { machines, clouds }: Pick<Deployment, 'machines' | 'clouds'>,
): readonly SilentMachine[] {
  const silent = new Set(clouds.filter(({ isOnline }) => !isOnline).map(({ name }) => name))
  return services.filter(isSingleInstance).flatMap(({ name }) => {
    const own = machines.filter(({ service }) => service === name)
    const mayRun = own.filter(({ count, leftIn, isLost }) => count > 0 || (leftIn !== undefined && isLost !== true))
    const unknown = mayRun.filter(({ cloud }) => silent.has(cloud))
    return own.length < 2 ? [] : unknown.map(({ cloud }) => ({ service: name, cloud }))
  })
}
