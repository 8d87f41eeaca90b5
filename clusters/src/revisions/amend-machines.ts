import type { DesiredMachines } from '@muster/protocol/wire/clusters/cluster-orders.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { applyCountOverrides, type CountOverride, machineTargetOf } from '../planning/machine-targets.ts'
import { spreadMachines, sumOf } from '../planning/spread-machines.ts'

/** A cluster's machines, and the definition that limits their counts. */
export interface AmendableCluster {
  readonly definition: ClusterDefinition
  readonly machines: readonly DeployedMachines[]
}

/**
 * Recomputes the machine counts without contacting the clouds. Running machines are kept if the new counts allow it,
 * and new machines use the same flavor and image as the running ones.
 *
 * @throws {DeployError} unknown-service, unknown-cloud, count-refused, machines-missing
 */
export function recomputeMachineCounts(
  { definition, machines }: AmendableCluster,
  overrides: readonly CountOverride[],
): readonly DesiredMachines[] {
  const { clouds, services } = definition
  applyCountOverrides(definition, overrides)
  const overriddenServices = services.filter(({ name }) => overrides.some(({ service }) => service === name))
  const fixedService = overriddenServices.find(({ kind }) => kind !== 'scalable')
  if (fixedService !== undefined) throw fixedServiceError(fixedService.name)
  const allocations = machines.map(({ service, cloud, count }) => {
    const isOverridden = overriddenServices.some(({ name }) => name === service)
    return { service, cloud, count: isOverridden ? 0 : count, runningCount: count }
  })
  const hasCapacity = (name: string) =>
    sumOf(allocations.filter(({ cloud }) => cloud === name)) <
    (clouds.find((cloud) => cloud.name === name)?.max ?? Number.POSITIVE_INFINITY)
  const targets = overriddenServices.map((service) => ({
    target: machineTargetOf(service, clouds, machines, overrides),
    serviceAllocations: allocations.filter((allocation) => allocation.service === service.name),
  }))
  for (const { target, serviceAllocations } of targets)
    spreadMachines(target, serviceAllocations, clouds, ({ count, runningCount }) => count < runningCount)
  for (const { target, serviceAllocations } of targets) {
    spreadMachines(target, serviceAllocations, clouds, ({ cloud }) => hasCapacity(cloud))
    const shortfall = target.total - sumOf(serviceAllocations)
    if (shortfall === 0) continue
    throw new DeployError(
      'machines-missing',
      `The limits of the cluster's clouds do not allow ${shortfall} more machines`,
      {
        hint: 'Raise a cloud\'s "max" in the definition once the coordinator is reachable.',
      },
    )
  }
  return allocations.map(({ service, cloud, count }) => ({ service, cloud, count }))
}

/**
 * Applies an amendment's counts to a deployment's machines.
 *
 * @param desired - the count for each service and cloud; a missing entry means 0 machines
 * @throws {DeployError} count-refused - the definition does not allow the counts, or no flavor and image are known
 */
export function amendMachines(
  { definition, machines }: AmendableCluster,
  desired: readonly DesiredMachines[],
): readonly DeployedMachines[] {
  const countOf = new Map(desired.map(({ service, cloud, count }) => [`${service}/${cloud}`, count]))
  const amendedMachines = machines.map((entry) => ({
    ...entry,
    count: countOf.get(`${entry.service}/${entry.cloud}`) ?? 0,
  }))
  const deployedKeys = new Set(machines.map(({ service, cloud }) => `${service}/${cloud}`))
  const unknownEntry = desired.find(
    ({ service, cloud, count }) => count > 0 && !deployedKeys.has(`${service}/${cloud}`),
  )
  if (unknownEntry !== undefined || countOf.size < desired.length) {
    const location = unknownEntry === undefined ? 'a service' : `${unknownEntry.service} in ${unknownEntry.cloud}`
    throw countError(`No flavor and image are known for ${location}`)
  }
  for (const { name, kind, min = 0, max = Number.POSITIVE_INFINITY } of definition.services) {
    const isOfService = ({ service }: DeployedMachines) => service === name
    const [before, after] = [sumOf(machines.filter(isOfService)), sumOf(amendedMachines.filter(isOfService))]
    if (kind === 'singleton' && after !== before) throw fixedServiceError(name)
    if (kind === 'scalable' && after !== before && (after < min || after > max)) {
      throw countError(`"${name}" would have ${after} machines, which the definition does not allow`)
    }
  }
  // Amendments never move fixed services, because agents may fail them over to another cloud at any time.
  const scalableNames = new Set(definition.services.filter(({ kind }) => kind === 'scalable').map(({ name }) => name))
  return amendedMachines.map((entry, index) => (scalableNames.has(entry.service) ? entry : (machines[index] ?? entry)))
}

function fixedServiceError(name: string): DeployError {
  return countError(`"${name}" is a fixed service: its count is set in the definition`)
}

function countError(message: string): DeployError {
  const hint = 'Change it with "muster cluster deploy" once the coordinator is reachable.'
  return new DeployError('count-refused', message, { hint })
}
