import type { WantedMachines } from '@muster/protocol/wire/cluster-orders.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/deployments.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { type CountWish, targetOf, withCounts } from '../planning/machine-targets.ts'
import { spreadMachines, sumOf } from '../planning/spread-machines.ts'

/** The machines of a cluster and what decides about their numbers. */
export interface AmendableCluster {
  readonly definition: ClusterDefinition
  readonly machines: readonly DeployedMachines[]
}

/**
 * Counts out the machines of a cluster anew, without asking its clouds: machines that run stay, as far as the new numbers
 * allow, and new ones have the flavor and image of those before them.
 *
 * @throws {DeployError} unknown-service, unknown-cloud, count-refused, machines-missing
 */
export function countMachines(
  { definition, machines }: AmendableCluster,
  wishes: readonly CountWish[],
): readonly WantedMachines[] {
  const { clouds, services } = definition
  withCounts(definition, wishes)
  const wished = services.filter(({ name }) => wishes.some(({ service }) => service === name))
  const fixed = wished.find(({ kind }) => kind !== 'scalable')
  if (fixed !== undefined) throw fixedService(fixed.name)
  const places = machines.map(({ service, cloud, count }) => {
    const isCounted = wished.some(({ name }) => name === service)
    return { service, cloud, count: isCounted ? 0 : count, before: count }
  })
  const hasRoom = (name: string) =>
    sumOf(places.filter(({ cloud }) => cloud === name)) <
    (clouds.find((cloud) => cloud.name === name)?.max ?? Number.POSITIVE_INFINITY)
  const targets = wished.map((service) => ({
    target: targetOf(service, clouds, machines, wishes),
    own: places.filter((place) => place.service === service.name),
  }))
  for (const { target, own } of targets) spreadMachines(target, own, clouds, ({ count, before }) => count < before)
  for (const { target, own } of targets) {
    spreadMachines(target, own, clouds, ({ cloud }) => hasRoom(cloud))
    const missing = target.total - sumOf(own)
    if (missing === 0) continue
    throw new DeployError('machines-missing', `The clouds of the cluster may not have ${missing} more machines`, {
      hint: 'Change max of a cloud in the definition, once the coordinator answers.',
    })
  }
  return places.map(({ service, cloud, count }) => ({ service, cloud, count }))
}

/**
 * The machines of a deployment with the numbers of an amendment.
 *
 * @param wanted - places that are left out have none
 * @throws {DeployError} count-refused - the definition does not allow them, or nobody knows of which kind they were
 */
export function amendMachines(
  { definition, machines }: AmendableCluster,
  wanted: readonly WantedMachines[],
): readonly DeployedMachines[] {
  const countOf = new Map(wanted.map(({ service, cloud, count }) => [`${service}/${cloud}`, count]))
  const counted = machines.map((one) => ({ ...one, count: countOf.get(`${one.service}/${one.cloud}`) ?? 0 }))
  const known = new Set(machines.map(({ service, cloud }) => `${service}/${cloud}`))
  const unknown = wanted.find(({ service, cloud, count }) => count > 0 && !known.has(`${service}/${cloud}`))
  if (unknown !== undefined || countOf.size < wanted.length) {
    const where = unknown === undefined ? 'a service' : `${unknown.service} in ${unknown.cloud}`
    throw refused(`It is not known which machines ${where} shall have`)
  }
  for (const { name, kind, min = 0, max = Number.POSITIVE_INFINITY } of definition.services) {
    const isOwn = ({ service }: DeployedMachines) => service === name
    const [before, after] = [sumOf(machines.filter(isOwn)), sumOf(counted.filter(isOwn))]
    if (kind === 'singleton' && after !== before) throw fixedService(name)
    if (kind === 'scalable' && after !== before && (after < min || after > max)) {
      throw refused(`"${name}" would have ${after} machines, and the definition does not allow that`)
    }
  }
  // Agents may hand fixed services over to another cloud at any time: where they are, no amendment says.
  const scalable = new Set(definition.services.filter(({ kind }) => kind === 'scalable').map(({ name }) => name))
  return counted.map((one, index) => (scalable.has(one.service) ? one : (machines[index] ?? one)))
}

function fixedService(name: string): DeployError {
  return refused(`"${name}" is a fixed service: the definition says how many machines it has`)
}

function refused(message: string): DeployError {
  const hint = 'Change it with "muster cluster deploy" once the coordinator answers.'
  return new DeployError('count-refused', message, { hint })
}
