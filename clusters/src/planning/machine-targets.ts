import { didYouMean } from '@muster/contexts/userdata/diagnostics/suggest.ts'
import type {
  ClusterCloud,
  ClusterDefinition,
  ClusterService,
  ServiceKind,
} from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import { queueOwner } from '../definition/scalable-services.ts'
import { DeployError } from './deploy-error.ts'

/** Overrides a service's machine count: cluster-wide, or in one cloud for a scalable service. */
export interface CountOverride {
  readonly service: string
  readonly count: number
  readonly cloud?: string | undefined
}

/** The desired machine count of a service. */
export interface MachineTarget {
  readonly service: string
  readonly kind: ServiceKind
  /** The cluster-wide count. */
  readonly total: number
  /** The maximum count in one cloud. */
  readonly maxIn: (cloud: string) => number
}

/** Whether a cloud may have machines. With `max: 0`, its agent deletes any that exist. */
export function isUsed({ max }: ClusterCloud): boolean {
  return max !== 0
}

/**
 * Computes a service's desired count. Fixed services use the definition's count. Scalable services use the override if
 * there is one, and otherwise their current count clamped to `min` and `max`.
 *
 * @throws {DeployError} count-refused
 */
export function targetOf(
  service: ClusterService,
  clouds: readonly ClusterCloud[],
  running: readonly DeployedMachines[],
  overrides: readonly CountOverride[],
): MachineTarget {
  const { name, kind, count = 1, min = 0, max = Number.POSITIVE_INFINITY } = service
  const used = clouds.filter(isUsed).map((cloud) => cloud.name)
  const limit = (maxCount: (cloud: string) => number) => (cloud: string) => (used.includes(cloud) ? maxCount(cloud) : 0)
  const target = { service: name, kind }
  if (kind === 'per-cloud') return { ...target, total: count * used.length, maxIn: limit(() => count) }
  if (kind === 'singleton') return { ...target, total: count, maxIn: limit(() => count) }
  const present = new Map(running.filter((one) => one.service === name).map((one) => [one.cloud, one.count]))
  const own = overrides.filter((override) => override.service === name)
  const desired = own.find(({ cloud }) => cloud === undefined)?.count
  if (own.length === 0 || desired !== undefined) {
    const total = desired ?? Math.min(Math.max(sum(present.values()), min), max)
    return { ...target, total: withinBounds(service, total), maxIn: limit(() => max) }
  }
  const byCloud = new Map([...present, ...own.map((override) => [override.cloud ?? '', override.count] as const)])
  const maxIn = limit((cloud) => byCloud.get(cloud) ?? 0)
  return { ...target, total: withinBounds(service, sum(used.map(maxIn))), maxIn }
}

function withinBounds({ name, min = 0, max = Number.POSITIVE_INFINITY }: ClusterService, total: number): number {
  const would = `"${name}" would have ${total} machines`
  if (total > max) throw refused(`${would}, but its max is ${max}`, 'Change max in the definition first.')
  if (total < min) throw refused(`${would}, but its min is ${min}`, 'Change min in the definition first.')
  return total
}

/**
 * Validates count overrides and applies those for fixed services, the only counts that a definition stores.
 *
 * @throws {DeployError} unknown-service, unknown-cloud, count-refused
 */
export function withCounts(definition: ClusterDefinition, overrides: readonly CountOverride[]): ClusterDefinition {
  const names = definition.services.map(({ name }) => name)
  for (const { service, cloud } of overrides) {
    if (!names.includes(service)) throw unknown('service', service, names)
    const clouds = definition.clouds.map(({ name }) => name)
    if (cloud !== undefined && !clouds.includes(cloud)) throw unknown('cloud', cloud, clouds)
  }
  const owner = queueOwner(definition.services)
  const services = definition.services.map((service) => {
    const own = overrides.filter((override) => override.service === service.name)
    if (own.length === 0) return service
    if (service.vacuum === true) {
      throw refused(`"${service.name}" scales automatically in vacuum mode`, 'Change max in the definition.')
    }
    if (owner === undefined || service.kind !== 'scalable') return changed(service, own)
    throw refused(
      `"${service.name}" scales automatically with the queue of "${owner.name}"`,
      'Change min and max in the definition.',
    )
  })
  return { ...definition, services }
}

function changed(service: ClusterService, overrides: readonly CountOverride[]): ClusterService {
  const { name, kind } = service
  const total = overrides.find(({ cloud }) => cloud === undefined)
  if (total !== undefined && overrides.length > 1) {
    throw refused(`"${name}" was given conflicting counts`, 'Give one for the whole cluster, or one for each cloud.')
  }
  if (kind === 'scalable') return service
  if (total === undefined) {
    throw refused(`"${name}" is a fixed service, so its count cannot be set per cloud`, `Use ${name}=N.`)
  }
  if (total.count >= 1 && total.count <= 1000) return { ...service, count: total.count }
  throw refused(
    'A fixed service must have 1 to 1000 machines',
    `To run no "${name}" machines, remove the service from the definition.`,
  )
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
