import { didYouMean } from '@muster/contexts/userdata/diagnostics/suggest.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines, ReplacedMachine } from '@muster/protocol/wire/clusters/deployments.ts'
import { machinesInPhase } from '../definition/cloud-phase.ts'
import { isSameServiceAndCloud } from '../definition/slots.ts'
import { DeployError } from './deploy-error.ts'

/*
 * A singleton must never run twice, because each machine would have its own queue. A deployment therefore records which
 * clouds previously hosted the singleton. The new machine starts only after the agents of those clouds confirm that the
 * old machine is gone.
 *
 * Two fields of a machine entry record this. `leftIn` is the number of the revision in which the singleton left the
 * entry's cloud. `isLost` means that the owner declared the old machine lost, so no confirmation is needed.
 */

/** Whether a service has exactly one machine cluster-wide. */
export function isSingletonService({ kind, count = 1 }: Pick<ClusterService, 'kind' | 'count'>): boolean {
  return kind === 'singleton' && count === 1
}

/** One revision of a deployment. */
interface DeployedRevision {
  readonly revision: number
  readonly definition: Pick<ClusterDefinition, 'services'>
  readonly machines: readonly DeployedMachines[]
}

/**
 * The machines for the next revision, with `leftIn` (a revision number) set for each cloud that a singleton is leaving
 * or has left.
 *
 * @param deployed - the running revision
 * @param desired - the new machines; their `leftIn` and `isLost` fields are ignored
 */
export function recordVacatedClouds(
  deployed: DeployedRevision,
  desired: readonly DeployedMachines[],
): readonly DeployedMachines[] {
  const singletonNames = new Set(deployed.definition.services.filter(isSingletonService).map(({ name }) => name))
  const desiredEntries = desired.map(({ leftIn: _leftIn, isLost: _isLost, ...entry }): DeployedMachines => entry)
  const vacatedEntries = deployed.machines.flatMap((entry): DeployedMachines[] => {
    const staysInCloud = desiredEntries.some(
      (candidate) => isSameServiceAndCloud(entry, candidate) && candidate.count > 0,
    )
    if (staysInCloud || !singletonNames.has(entry.service)) return []
    if (entry.count > 0) return [{ ...entry, count: 0, leftIn: deployed.revision + 1 }]
    return entry.leftIn === undefined ? [] : [entry]
  })
  return [
    ...desiredEntries.filter((entry) => !vacatedEntries.some((candidate) => isSameServiceAndCloud(entry, candidate))),
    ...vacatedEntries,
  ]
}

/**
 * The machines for the next revision after the owner has declared a singleton's machine permanently lost. The
 * replacement starts without confirmation from the agent that hosted the lost machine.
 *
 * @throws {DeployError} unknown-service, count-refused, machines-missing
 */
export function replaceLostMachine(
  { revision, definition, machines }: DeployedRevision,
  { service, cloud }: ReplacedMachine,
): readonly DeployedMachines[] {
  requireSingleton(definition, service)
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
        hint: 'Change "clouds" in the definition, and run "muster up".',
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
  return enablePerCloudServices(definition, machines, destination.cloud).map((entry): DeployedMachines => {
    if (entry.service !== service) return entry
    const { leftIn, isLost: _isLost, ...baseEntry } = entry
    if (entry === destination) return { ...baseEntry, count: 1 }
    if (entry.count > 0) return { ...baseEntry, count: 0, leftIn: revision + 1, isLost: true }
    return leftIn === undefined ? baseEntry : { ...baseEntry, leftIn, isLost: true }
  })
}

/** Enables the per-cloud services in the cloud that a singleton moves to, even if that cloud has no workers. */
function enablePerCloudServices(
  { services }: DeployedRevision['definition'],
  machines: readonly DeployedMachines[],
  cloud: string,
): readonly DeployedMachines[] {
  return machinesInPhase(machines, services, cloud, { state: 'open' })
}

/** @throws {DeployError} unknown-service, count-refused */
function requireSingleton({ services }: DeployedRevision['definition'], serviceName: string): void {
  const service = services.find(({ name }) => name === serviceName)
  if (service === undefined) {
    const names = services.map(({ name }) => name)
    throw new DeployError('unknown-service', `The cluster has no service "${serviceName}"`, {
      hint: didYouMean(serviceName, names) ?? `It has ${names.join(', ')}.`,
    })
  }
  if (service.volumes !== undefined) {
    throw new DeployError('count-refused', `"${serviceName}" has volumes, which cannot follow it to another cloud`, {
      hint: 'Wait for its cloud. To start elsewhere with empty volumes, give them new names and deploy the cluster there.',
    })
  }
  if (isSingletonService(service)) return
  throw new DeployError('count-refused', `"${serviceName}" is not a single-machine service`, {
    hint: 'Its machines are replaced automatically.',
  })
}

/**
 * Size of the range of generation numbers that each revision reserves. A machine is never replaced this many times
 * between two deployments that move it.
 */
const GENERATIONS_PER_REVISION = 1000

/**
 * The start of the generation range that a revision reserves. If that revision moves a singleton to another cloud, the
 * singleton's new machines get generations above this number.
 */
function baseGenerationOfRevision(revision: number): number {
  return revision * GENERATIONS_PER_REVISION
}

/** The base generation of the last revision that moved this service to another cloud; 0 if the service never moved. */
export function lastMoveGeneration(machines: readonly DeployedMachines[], service: string): number {
  const serviceEntries = machines.filter((entry) => entry.service === service)
  return baseGenerationOfRevision(Math.max(0, ...serviceEntries.map(({ leftIn = 0 }) => leftIn)))
}
