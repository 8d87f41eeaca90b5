import { describePrice } from '../planning/offer-words.ts'
import { cheapestFirst, currenciesOf } from './choose-clouds.ts'
import { aboveMinimums } from './cloud-minimums.ts'
import { movingBudget } from './decide-growth.ts'
import type { QueueWorker } from './decide-machines.ts'
import { type CloudSight, hereOf, isUsable, type ScalableService, total } from './sight.ts'

/** Workers of one service that shall move now, all for one reason. */
export interface Movers {
  /** Those with the least work first. */
  readonly workers: readonly QueueWorker[]
  /** Where their replacements may start: in the first group of clouds that has room. */
  readonly destinations: readonly (readonly CloudSight[])[]
  /** Whether a closed cloud is opened when none has. */
  readonly isUrgent: boolean
  readonly why: string
}

/** Part of the price that a move has to save: it costs a boot, and slots that stand empty while the last jobs end. */
const LEAST_GAIN = 0.2

/**
 * Chooses the workers that move next: those that have asked for it, else those that cost too much. While their owner has workers
 * leave a cloud, those come first.
 *
 * @param workers - of the queue, of all services
 * @param needed - clouds in which jobs wait that not all others can run: what left them for price would be started there again
 */
export function chooseMovers(
  service: ScalableService,
  clouds: readonly CloudSight[],
  workers: readonly QueueWorker[],
  needed: readonly string[],
): Movers | undefined {
  if (clouds.some((cloud) => cloud.isLeaving === true && hereOf(service, cloud).live > 0)) return undefined
  const free = needed.length === 0 ? workers : workers.filter(({ cloud }) => !needed.includes(cloud))
  const movers = byWish(service, clouds, workers) ?? byPrice(service, clouds, free)
  if (movers === undefined) return undefined
  const first = movers.workers.toSorted((one, other) => one.usedSlots - other.usedSlots)
  return { ...movers, workers: first.slice(0, movingBudget(service, clouds)) }
}

/** Why no worker moves for price although the definition asks for it; empty when they can. */
export function priceObstacles(service: ScalableService, clouds: readonly CloudSight[]): readonly string[] {
  const currencies = service.movesForPrice === true ? currenciesOf(service, clouds) : []
  if (currencies.length < 2) return []
  return [`no worker moves for price: ${currencies.join(' and ')} cannot be compared`]
}

/** The trouble of a worker may be that of its cloud, so others come first. */
function byWish(
  service: ScalableService,
  clouds: readonly CloudSight[],
  all: readonly QueueWorker[],
): Movers | undefined {
  const workers = clouds.flatMap((cloud) => numbered(service, cloud, hereOf(service, cloud).wishing, all))
  if (workers.length === 0) return undefined
  const others = clouds.filter(({ name }) => !workers.some(({ cloud }) => cloud === name))
  return { workers, destinations: [others, clouds], isUrgent: true, why: 'on request' }
}

/** The dearest cloud is left first. */
function byPrice(
  service: ScalableService,
  clouds: readonly CloudSight[],
  all: readonly QueueWorker[],
): Movers | undefined {
  if (service.movesForPrice !== true) return undefined
  const [currency, ...more] = currenciesOf(service, clouds)
  if (currency === undefined || more.length > 0) return undefined
  const priced = clouds.filter((cloud) => hereOf(service, cloud).currency === currency).toSorted(cheapestFirst(service))
  const priceOf = (cloud: CloudSight) => hereOf(service, cloud).price ?? 0
  const isOpen = (cloud: CloudSight) =>
    isUsable(cloud) && cloud.weight > 0 && hereOf(service, cloud).isEvicting !== true
  // An idle worker is about to leave anyway, unless it is kept for `min`.
  const isKept = service.min > 0 && total(service, clouds, 'live') <= service.min + movingBudget(service, clouds)
  for (const dear of priced.filter(({ isDestination }) => isDestination !== true).toReversed()) {
    const cheaper = priced.filter((cloud) => isOpen(cloud) && priceOf(cloud) < priceOf(dear) * (1 - LEAST_GAIN))
    const [cheapest] = cheaper
    if (cheapest === undefined) return undefined
    const aged = numbered(service, dear, hereOf(service, dear).aged, all)
    const workers = aboveMinimums(
      service,
      [dear],
      aged.filter(({ usedSlots }) => isKept || usedSlots > 0),
    )
    if (workers.length === 0) continue
    const costIn = (cloud: CloudSight) => `${describePrice({ amount: priceOf(cloud), currency })} in ${cloud.name}`
    const gain = Math.round(100 * (1 - priceOf(cheapest) / priceOf(dear)))
    const why = `for price: an hour costs ${costIn(dear)} and ${costIn(cheapest)}, ${gain} % less`
    return { workers, destinations: [cheaper], isUrgent: false, why }
  }
  return undefined
}

function numbered(
  service: ScalableService,
  cloud: CloudSight,
  slots: readonly number[] | undefined,
  workers: readonly QueueWorker[],
): readonly QueueWorker[] {
  if (slots === undefined) return []
  const named = new Set(slots)
  return workers.filter((one) => one.service === service.name && one.cloud === cloud.name && named.has(one.slot))
}
