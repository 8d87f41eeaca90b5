import { didYouMean } from '@muster/contexts/userdata/suggest.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { DeployedMachines, ReplacedMachine } from '@muster/protocol/wire/deployments.ts'
import { machinesInPhase } from '../autoscaler/cloud-phase.ts'
import { DeployError } from '../planning/deploy-error.ts'

/*
 * Of a service with one machine in the whole cluster there must never be two, since each would have a queue of its own. So a
 * deployment says which clouds have had it before, and it starts nowhere else before their agents say that it is gone.
 */

/** Whether a service has one machine in the whole cluster. */
export function isOneMachine({ kind, count = 1 }: Pick<ClusterService, 'kind' | 'count'>): boolean {
  return kind === 'singleton' && count === 1
}

/** Machines of a cluster, and the revision of their deployment. */
interface Deployed {
  readonly revision: number
  readonly definition: Pick<ClusterDefinition, 'services'>
  readonly machines: readonly DeployedMachines[]
}

/**
 * The machines of the next revision, each cloud that such a machine leaves or has left marked with `leftIn`.
 *
 * @param before - the revision that runs
 * @param wished - marks in it do not count
 */
export function withFormerClouds(before: Deployed, wished: readonly DeployedMachines[]): readonly DeployedMachines[] {
  const single = new Set(before.definition.services.filter(isOneMachine).map(({ name }) => name))
  const plain = wished.map(({ leftIn: _leftIn, isLost: _isLost, ...one }): DeployedMachines => one)
  const former = before.machines.flatMap((one): DeployedMachines[] => {
    const isHere = plain.some((other) => isSamePlace(one, other) && other.count > 0)
    if (isHere || !single.has(one.service)) return []
    if (one.count > 0) return [{ ...one, count: 0, leftIn: before.revision + 1 }]
    return one.leftIn === undefined ? [] : [one]
  })
  return [...plain.filter((one) => !former.some((other) => isSamePlace(one, other))), ...former]
}

/**
 * The machines of the next revision after the owner has said that the former machine of a service is gone for good: the next one
 * starts without asking the agent that had it.
 *
 * @throws {DeployError} unknown-service, count-refused, machines-missing
 */
export function replaceLostMachine(
  { revision, definition, machines }: Deployed,
  { service, cloud }: ReplacedMachine,
): readonly DeployedMachines[] {
  requireOneMachine(definition, service)
  const own = machines.filter((one) => one.service === service)
  const isAwaited = own.some(({ leftIn, isLost }) => leftIn !== undefined && isLost !== true)
  const isNext = ({ cloud: place, count, isLost }: DeployedMachines) => {
    if (cloud !== undefined) return place === cloud
    return isAwaited ? count > 0 : count === 0 && isLost !== true
  }
  const next = own.find(isNext)
  if (next === undefined) {
    throw new DeployError(
      'machines-missing',
      `It is not known which machine "${service}" has in ${cloud ?? 'other clouds'}`,
      {
        hint: 'Deploy the cluster on another cloud: muster cluster deploy FILE --on CLOUD.',
      },
    )
  }
  if (next.count > 0 && !isAwaited) {
    throw new DeployError('count-refused', `"${service}" is in ${next.cloud}, whose agent replaces it by itself`, {
      hint: 'Name another cloud.',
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

/** A cloud that gets such a machine has the services of each cloud too, whether workers are there or not. */
export function withServicesOfCloud(
  { services }: Deployed['definition'],
  machines: readonly DeployedMachines[],
  cloud: string,
): readonly DeployedMachines[] {
  return machinesInPhase(machines, services, cloud, { state: 'open' })
}

/** @throws {DeployError} unknown-service, count-refused */
function requireOneMachine({ services }: Deployed['definition'], wanted: string): void {
  const service = services.find(({ name }) => name === wanted)
  if (service === undefined) {
    const names = services.map(({ name }) => name)
    throw new DeployError('unknown-service', `The cluster has no service "${wanted}"`, {
      hint: didYouMean(wanted, names) ?? `It has ${names.join(', ')}.`,
    })
  }
  if (isOneMachine(service)) return
  throw new DeployError('count-refused', `"${wanted}" may have several machines`, {
    hint: 'They are replaced by themselves.',
  })
}

function isSamePlace(one: DeployedMachines, other: DeployedMachines): boolean {
  return one.service === other.service && one.cloud === other.cloud
}
