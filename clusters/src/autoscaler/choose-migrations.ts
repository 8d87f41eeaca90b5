import { formatPrice } from '../costs/format-costs.ts'
import { type ScalableService } from '../definition/scalable-services.ts'
import type { QueueWorker } from './autoscaler.ts'
import { cheapestFirst, currenciesOf } from './choose-clouds.ts'
import { aboveMinimums } from './cloud-minimums.ts'
import { disruptionBudget } from './scale-up.ts'
import { type CloudView, countAcross, isUsable, serviceIn } from './scaling-view.ts'

/** Workers of one service that should migrate now, all for the same reason. */
export interface Migrations {
  /** Least busy first. */
  readonly workers: readonly QueueWorker[]
  /** Candidate clouds for the replacements, in groups by preference. The first group with capacity is used. */
  readonly destinations: readonly (readonly CloudView[])[]
  /** Whether to open an overflow cloud if no group has capacity. */
  readonly isUrgent: boolean
  readonly why: string
}

/**
 * Minimum saving, as a fraction of the price, that justifies a migration. A migration costs a boot, plus idle job slots
 * while the old worker drains.
 */
const MIN_SAVING = 0.2

/**
 * Selects the workers to migrate next: first those that requested it, otherwise those in an expensive cloud. Selects
 * none while the owner is evacuating a cloud, which takes priority.
 *
 * @param workers - the queue's workers, of all services
 * @param needed - clouds with pending jobs that cannot run everywhere; a worker that left one for price would just be
 * relaunched there
 */
export function chooseMigrations(
  service: ScalableService,
  clouds: readonly CloudView[],
  workers: readonly QueueWorker[],
  needed: readonly string[],
): Migrations | undefined {
  if (clouds.some((cloud) => cloud.isLeaving === true && serviceIn(service, cloud).live > 0)) return undefined
  const free = needed.length === 0 ? workers : workers.filter(({ cloud }) => !needed.includes(cloud))
  const migrations = byRequest(service, clouds, workers) ?? byPrice(service, clouds, free)
  if (migrations === undefined) return undefined
  const first = migrations.workers.toSorted((one, other) => one.usedSlots - other.usedSlots)
  return { ...migrations, workers: first.slice(0, disruptionBudget(service, clouds)) }
}

/** Reasons why `moveForPrice` is set but has no effect; empty if it works. */
export function priceObstacles(service: ScalableService, clouds: readonly CloudView[]): readonly string[] {
  const currencies = service.movesForPrice === true ? currenciesOf(service, clouds) : []
  if (currencies.length < 2) return []
  return [`moveForPrice has no effect: prices in ${currencies.join(' and ')} cannot be compared`]
}

/**
 * Selects workers that requested a migration. Other clouds are preferred as destinations, because the problem may be
 * with the worker's cloud.
 */
function byRequest(
  service: ScalableService,
  clouds: readonly CloudView[],
  all: readonly QueueWorker[],
): Migrations | undefined {
  const workers = clouds.flatMap((cloud) =>
    workersInSlots(service, cloud, serviceIn(service, cloud).moveRequested, all),
  )
  if (workers.length === 0) return undefined
  const others = clouds.filter(({ name }) => !workers.some(({ cloud }) => cloud === name))
  return { workers, destinations: [others, clouds], isUrgent: true, why: 'on request' }
}

/** Selects workers to migrate for price, starting with the most expensive cloud. */
function byPrice(
  service: ScalableService,
  clouds: readonly CloudView[],
  all: readonly QueueWorker[],
): Migrations | undefined {
  if (service.movesForPrice !== true) return undefined
  const [currency, ...more] = currenciesOf(service, clouds)
  if (currency === undefined || more.length > 0) return undefined
  const priced = clouds
    .filter((cloud) => serviceIn(service, cloud).currency === currency)
    .toSorted(cheapestFirst(service))
  const priceOf = (cloud: CloudView) => serviceIn(service, cloud).price ?? 0
  const isOpen = (cloud: CloudView) =>
    isUsable(cloud) && cloud.weight > 0 && serviceIn(service, cloud).isEvicting !== true
  // Idle workers are about to be removed anyway, so they migrate only if `min` keeps them running.
  const isKept =
    service.min > 0 && countAcross(service, clouds, 'live') <= service.min + disruptionBudget(service, clouds)
  for (const expensive of priced.filter(({ isDestination }) => isDestination !== true).toReversed()) {
    const cheaper = priced.filter((cloud) => isOpen(cloud) && priceOf(cloud) < priceOf(expensive) * (1 - MIN_SAVING))
    const [cheapest] = cheaper
    if (cheapest === undefined) return undefined
    const aged = workersInSlots(service, expensive, serviceIn(service, expensive).aged, all)
    const workers = aboveMinimums(
      service,
      [expensive],
      aged.filter(({ usedSlots }) => isKept || usedSlots > 0),
    )
    if (workers.length === 0) continue
    const costIn = (cloud: CloudView) => `${formatPrice({ amount: priceOf(cloud), currency })} in ${cloud.name}`
    const gain = Math.round(100 * (1 - priceOf(cheapest) / priceOf(expensive)))
    const why = `for price: an hour costs ${costIn(expensive)} and ${costIn(cheapest)}, ${gain} % less`
    return { workers, destinations: [cheaper], isUrgent: false, why }
  }
  return undefined
}

function workersInSlots(
  service: ScalableService,
  cloud: CloudView,
  slots: readonly number[] | undefined,
  workers: readonly QueueWorker[],
): readonly QueueWorker[] {
  if (slots === undefined) return []
  const named = new Set(slots)
  return workers.filter((one) => one.service === service.name && one.cloud === cloud.name && named.has(one.slot))
}
