import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/deployments.ts'
import type { CloudPhase } from '@muster/protocol/wire/scaling.ts'
import { queueOwner } from './scalable-services.ts'

/** In a cloud that the head has said nothing about. */
export const FIRST_PHASE: CloudPhase = {
  state: 'closed',
  since: 0,
  failures: 0,
  why: 'it has not been needed yet',
}

/** A cluster and its planned machines. */
interface PlannedCluster {
  readonly definition: Pick<ClusterDefinition, 'services' | 'clouds'>
  readonly machines: readonly Pick<DeployedMachines, 'service' | 'cloud' | 'count'>[]
}

/**
 * Whether a cloud is used only while the others have no room for the jobs of a queue: workers need services there that
 * cost machines of their own. A cloud that has a singleton runs those services anyway.
 */
export function isSpareCloud({ definition, machines }: PlannedCluster, cloud: string): boolean {
  const { services, clouds } = definition
  if (queueOwner(services) === undefined || !services.some(isPerCloud)) return false
  if (clouds.find(({ name }) => name === cloud)?.max === 0) return false
  const singletons = services.filter(({ kind }) => kind === 'singleton').map(({ name }) => name)
  return !machines.some((one) => one.cloud === cloud && one.count > 0 && singletons.includes(one.service))
}

/** Machines that the services of a spare cloud have there in its phase, instead of those that were planned. */
export function machinesInPhase<Machines extends Pick<DeployedMachines, 'service' | 'cloud' | 'count'>>(
  machines: readonly Machines[],
  services: readonly ClusterService[],
  cloud: string,
  { state }: Pick<CloudPhase, 'state'>,
): readonly Machines[] {
  const counts = new Map(services.filter(isPerCloud).map(({ name, count = 1 }) => [name, count]))
  return machines.map((one) => {
    const count = one.cloud === cloud ? counts.get(one.service) : undefined
    return count === undefined ? one : { ...one, count: state === 'closed' ? 0 : count }
  })
}

const DOES: Readonly<Record<CloudPhase['state'], string>> = {
  closed: 'does not use this cloud now',
  opening: 'starts its services in this cloud',
  open: 'uses this cloud',
}

/** What a cluster does in a cloud and why, for people. The reason is also an event, which begins with the name of the cloud. */
export function phaseWords({ state, why }: CloudPhase): string {
  return `${DOES[state]}: ${why.replace(/^(opened|closed) \S+: /, '')}`
}

function isPerCloud({ kind }: ClusterService): boolean {
  return kind === 'per-cloud'
}
