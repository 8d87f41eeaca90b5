import { didYouMean } from '@muster/contexts/userdata/diagnostics/suggest.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines, ReplacedMachine } from '@muster/protocol/wire/clusters/deployments.ts'
import { machinesInPhase } from '../definition/cloud-phase.ts'
import { DeployError } from '../planning/deploy-error.ts'

/*
 * A single-instance service must never run twice, because each machine would have its own queue. A deployment therefore
 * records which clouds previously hosted it, and it starts in a new cloud only after their agents confirm that it is
 * gone.
 */

/** Whether a service has exactly one machine cluster-wide. */
export function isSingleInstance({ kind, count = 1 }: Pick<ClusterService, 'kind' | 'count'>): boolean {
  return kind === 'singleton' && count === 1
}

/** One revision of a deployment. */
interface DeployedRevision {
  readonly revision: number
  readonly definition: Pick<ClusterDefinition, 'services'>
  readonly machines: readonly DeployedMachines[]
}

/**
 * The machines for the next revision, with `leftIn` set on each cloud that a single-instance service is leaving or has
 * left.
 *
 * @param before - the running revision
 * @param desired - the new machines; any `leftIn` and `isLost` in them are ignored
 */
export function withFormerClouds(
  before: DeployedRevision,
  desired: readonly DeployedMachines[],
): readonly DeployedMachines[] {
  const singleInstanceServices = new Set(before.definition.services.filter(isSingleInstance).map(({ name }) => name))
  const unmarked = desired.map(({ leftIn: _leftIn, isLost: _isLost, ...entry }): DeployedMachines => entry)
  const previousHosts = before.machines.flatMap((entry): DeployedMachines[] => {
    const staysInCloud = unmarked.some((candidate) => isSameServiceAndCloud(entry, candidate) && candidate.count > 0)
    if (staysInCloud || !singleInstanceServices.has(entry.service)) return []
    if (entry.count > 0) return [{ ...entry, count: 0, leftIn: before.revision + 1 }]
    return entry.leftIn === undefined ? [] : [entry]
  })
  return [
    ...unmarked.filter((entry) => !previousHosts.some((candidate) => isSameServiceAndCloud(entry, candidate))),
    ...previousHosts,
  ]
}

/**
 * The machines for the next revision after the owner has declared a single-instance machine permanently lost. Its
 * replacement starts without confirmation from the agent that hosted it.
 *
 * @throws {DeployError} unknown-service, count-refused, machines-missing
 */
export function replaceLostMachine(
  { revision, definition, machines }: DeployedRevision,
  { service, cloud }: ReplacedMachine,
): readonly DeployedMachines[] {
  requireSingleInstance(definition, service)
  const serviceEntries = machines.filter((entry) => entry.service === service)
  const isReleasePending = serviceEntries.some(({ leftIn, isLost }) => leftIn !== undefined && isLost !== true)
  const isDestination = ({ cloud: cloudName, count, isLost }: DeployedMachines) => {
    if (cloud !== undefined) return cloudName === cloud
    return isReleasePending ? count > 0 : count === 0 && isLost !== true
  }
  const destination = serviceEntries.find(isDestination)
  if (destination === undefined) {
    throw new DeployError(
      'machines-missing',
      `No flavor and image are known for "${service}" in ${cloud ?? 'other clouds'}`,
      {
        hint: 'Deploy the cluster to another cloud: muster cluster deploy FILE --on CLOUD.',
      },
    )
  }
  if (destination.count > 0 && !isReleasePending) {
    throw new DeployError(
      'count-refused',
      `"${service}" is in ${destination.cloud}, whose agent replaces it automatically`,
      {
        hint: 'Specify another cloud.',
      },
    )
  }
  return withPerCloudServices(definition, machines, destination.cloud).map((entry): DeployedMachines => {
    if (entry.service !== service) return entry
    const { leftIn, isLost: _isLost, ...rest } = entry
    if (entry === destination) return { ...rest, count: 1 }
    if (entry.count > 0) return { ...rest, count: 0, leftIn: revision + 1, isLost: true }
    return leftIn === undefined ? rest : { ...rest, leftIn, isLost: true }
  })
}

/** Enables the per-cloud services in a cloud that receives a single-instance machine, whether or not it has workers. */
export function withPerCloudServices(
  { services }: DeployedRevision['definition'],
  machines: readonly DeployedMachines[],
  cloud: string,
): readonly DeployedMachines[] {
  return machinesInPhase(machines, services, cloud, { state: 'open' })
}

/** @throws {DeployError} unknown-service, count-refused */
function requireSingleInstance({ services }: DeployedRevision['definition'], serviceName: string): void {
  const service = services.find(({ name }) => name === serviceName)
  if (service === undefined) {
    const names = services.map(({ name }) => name)
    throw new DeployError('unknown-service', `The cluster has no service "${serviceName}"`, {
      hint: didYouMean(serviceName, names) ?? `It has ${names.join(', ')}.`,
    })
  }
  if (isSingleInstance(service)) return
  throw new DeployError('count-refused', `"${serviceName}" is not a single-machine service`, {
    hint: 'Its machines are replaced automatically.',
  })
}

function isSameServiceAndCloud(left: DeployedMachines, right: DeployedMachines): boolean {
  return left.service === right.service && left.cloud === right.cloud
}
