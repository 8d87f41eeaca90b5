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
interface Deployed {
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
export function withFormerClouds(before: Deployed, desired: readonly DeployedMachines[]): readonly DeployedMachines[] {
  const single = new Set(before.definition.services.filter(isSingleInstance).map(({ name }) => name))
  const plain = desired.map(({ leftIn: _leftIn, isLost: _isLost, ...one }): DeployedMachines => one)
  const former = before.machines.flatMap((one): DeployedMachines[] => {
    const isHere = plain.some((other) => isSameServiceAndCloud(one, other) && other.count > 0)
    if (isHere || !single.has(one.service)) return []
    if (one.count > 0) return [{ ...one, count: 0, leftIn: before.revision + 1 }]
    return one.leftIn === undefined ? [] : [one]
  })
  return [...plain.filter((one) => !former.some((other) => isSameServiceAndCloud(one, other))), ...former]
}

/**
 * The machines for the next revision after the owner has declared a single-instance machine permanently lost. Its
 * replacement starts without confirmation from the agent that hosted it.
 *
 * @throws {DeployError} unknown-service, count-refused, machines-missing
 */
export function replaceLostMachine(
  { revision, definition, machines }: Deployed,
  { service, cloud }: ReplacedMachine,
): readonly DeployedMachines[] {
  requireSingleInstance(definition, service)
  const own = machines.filter((one) => one.service === service)
  const isAwaited = own.some(({ leftIn, isLost }) => leftIn !== undefined && isLost !== true)
  const isNext = ({ cloud: cloudName, count, isLost }: DeployedMachines) => {
    if (cloud !== undefined) return cloudName === cloud
    return isAwaited ? count > 0 : count === 0 && isLost !== true
  }
  const next = own.find(isNext)
  if (next === undefined) {
    throw new DeployError(
      'machines-missing',
      `No flavor and image are known for "${service}" in ${cloud ?? 'other clouds'}`,
      {
        hint: 'Deploy the cluster to another cloud: muster cluster deploy FILE --on CLOUD.',
      },
    )
  }
  if (next.count > 0 && !isAwaited) {
    throw new DeployError('count-refused', `"${service}" is in ${next.cloud}, whose agent replaces it automatically`, {
      hint: 'Specify another cloud.',
    })
  }
  return withServicesOfCloud(definition, machines, next.cloud).map((one): DeployedMachines => {
    if (one.service !== service) return one
    const { leftIn, isLost: _isLost, ...rest } = one
    if (one === next) return { ...rest, count: 1 }
    if (one.count > 0) return { ...rest, count: 0, leftIn: revision + 1, isLost: true }
    return leftIn === undefined ? rest : { ...rest, leftIn, isLost: true }
  })
}

/** Enables the per-cloud services in a cloud that receives a single-instance machine, whether or not it has workers. */
export function withServicesOfCloud(
  { services }: Deployed['definition'],
  machines: readonly DeployedMachines[],
  cloud: string,
): readonly DeployedMachines[] {
  return machinesInPhase(machines, services, cloud, { state: 'open' })
}

/** @throws {DeployError} unknown-service, count-refused */
function requireSingleInstance({ services }: Deployed['definition'], serviceName: string): void {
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

function isSameServiceAndCloud(one: DeployedMachines, other: DeployedMachines): boolean {
  return one.service === other.service && one.cloud === other.cloud
}
