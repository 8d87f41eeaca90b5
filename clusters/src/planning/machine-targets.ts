import { didYouMean } from '@muster/contexts/userdata/suggest.ts'
import type { ClusterCloud, ClusterDefinition, ClusterService, ServiceKind } from '@muster/protocol/wire/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/deployments.ts'
import { queueOwner } from '../autoscaler/scalable-services.ts'
import { DeployError } from './deploy-error.ts'

/** Another number of machines of a service: in the whole cluster, or in one cloud of a scalable service. */
export interface CountWish {
  readonly service: string
  readonly count: number
  readonly cloud?: string | undefined
}

/** How many machines a service shall have. */
export interface MachineTarget {
  readonly service: string
  readonly kind: ServiceKind
  /** In the whole cluster. */
  readonly total: number
  /** In one cloud. */
  readonly mostIn: (cloud: string) => number
}

/** A cloud with `max: 0` takes no machines; its agent removes those that are there. */
export function isUsed({ max }: ClusterCloud): boolean {
  return max !== 0
}

/**
 * Numbers of the definition for fixed services. Workers stay as many as they are, within the bounds of the definition;
 * without any, the least.
 *
 * @throws {DeployError} count-refused
 */
export function targetOf(
  service: ClusterService,
  clouds: readonly ClusterCloud[],
  running: readonly DeployedMachines[],
  wishes: readonly CountWish[],
): MachineTarget {
  const { name, kind, count = 1, min = 0, max = Number.POSITIVE_INFINITY } = service
  const used = clouds.filter(isUsed).map((cloud) => cloud.name)
  const limit = (most: (cloud: string) => number) => (cloud: string) => (used.includes(cloud) ? most(cloud) : 0)
  const target = { service: name, kind }
  if (kind === 'per-cloud') return { ...target, total: count * used.length, mostIn: limit(() => count) }
  if (kind === 'singleton') return { ...target, total: count, mostIn: limit(() => count) }
  const present = new Map(running.filter((one) => one.service === name).map((one) => [one.cloud, one.count]))
  const own = wishes.filter((wish) => wish.service === name)
  const wanted = own.find(({ cloud }) => cloud === undefined)?.count
  if (own.length === 0 || wanted !== undefined) {
    const total = wanted ?? Math.min(Math.max(sum(present.values()), min), max)
    return { ...target, total: withinBounds(service, total), mostIn: limit(() => max) }
  }
  const byCloud = new Map([...present, ...own.map((wish) => [wish.cloud ?? '', wish.count] as const)])
  const mostIn = limit((cloud) => byCloud.get(cloud) ?? 0)
  return { ...target, total: withinBounds(service, sum(used.map(mostIn))), mostIn }
}

function withinBounds({ name, min = 0, max = Number.POSITIVE_INFINITY }: ClusterService, total: number): number {
  const would = `"${name}" would have ${total} machines`
  if (total > max) throw refused(`${would}, and may have at most ${max}`, 'Change max in the definition first.')
  if (total < min) throw refused(`${would}, and needs at least ${min}`, 'Change min in the definition first.')
  return total
}

/**
 * The definition with other numbers. Only those of fixed services stand in it.
 *
 * @throws {DeployError} unknown-service, unknown-cloud, count-refused
 */
export function withCounts(definition: ClusterDefinition, wishes: readonly CountWish[]): ClusterDefinition {
  const names = definition.services.map(({ name }) => name)
  for (const { service, cloud } of wishes) {
    if (!names.includes(service)) throw unknown('service', service, names)
    const clouds = definition.clouds.map(({ name }) => name)
    if (cloud !== undefined && !clouds.includes(cloud)) throw unknown('cloud', cloud, clouds)
  }
  const owner = queueOwner(definition.services)
  const services = definition.services.map((service) => {
    const own = wishes.filter((wish) => wish.service === service.name)
    if (own.length === 0) return service
    if (service.vacuum === true) {
      throw refused(`"${service.name}" has as many machines as find work`, 'Change max in the definition.')
    }
    if (owner === undefined || service.kind !== 'scalable') return changed(service, own)
    throw refused(`"${service.name}" follows the queue of "${owner.name}"`, 'Change min and max in the definition.')
  })
  return { ...definition, services }
}

function changed(service: ClusterService, wishes: readonly CountWish[]): ClusterService {
  const { name, kind } = service
  const total = wishes.find(({ cloud }) => cloud === undefined)
  if (total !== undefined && wishes.length > 1) {
    throw refused(`"${name}" has several numbers`, 'Give one for the whole cluster, or one for each cloud.')
  }
  if (kind === 'scalable') return service
  if (total === undefined) {
    throw refused(`"${name}" is a fixed service, and has one number for all clouds`, `Write ${name}=N.`)
  }
  if (total.count >= 1 && total.count <= 1000) return { ...service, count: total.count }
  throw refused('A fixed service has 1 to 1000 machines', `To have no "${name}", remove it from the definition.`)
}

function refused(message: string, hint: string): DeployError {
  return new DeployError('count-refused', message, { hint })
}

function unknown(kind: 'service' | 'cloud', name: string, known: readonly string[]): DeployError {
  const hint = didYouMean(name, known) ?? `It has ${known.join(', ')}.`
  return new DeployError(`unknown-${kind}`, `The cluster has no ${kind} "${name}"`, { hint })
}

function sum(numbers: Iterable<number>): number {
  return [...numbers].reduce((total, one) => total + one, 0)
}
