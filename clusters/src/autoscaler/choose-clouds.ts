import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { spreadMachines, sumOf } from '../planning/spread-machines.ts'
import type { GrowthOrder } from './decide-growth.ts'
import { type CloudSight, hereOf, isAwaited, isUsable, type ScalableService } from './sight.ts'

/** Takes draining machines back, the cheapest first. Those that move or are evicted cannot stay. */
export function resume(service: ScalableService, clouds: readonly CloudSight[], count: number): readonly GrowthOrder[] {
  const orders: GrowthOrder[] = []
  for (const cloud of clouds.filter(isUsable).toSorted(cheapestFirst(service))) {
    const { draining, moving = 0, isEvicting } = hereOf(service, cloud)
    const taken = isEvicting === true ? 0 : Math.min(draining - moving, count - sumOf(orders))
    if (taken > 0) orders.push({ service: service.name, cloud: cloud.name, count: taken })
  }
  return orders
}

/**
 * Chooses the clouds for new machines: by weight, as a plan does, or by price first if the service asks for that. A cloud that is
 * taking spot machines back gets only those for which no other one has room. One that workers were moved to comes first, and is waited for.
 *
 * @param rooms - by name of the cloud; what is ordered is taken from them
 */
export function start(
  service: ScalableService,
  clouds: readonly CloudSight[],
  rooms: Map<string, number>,
  count: number,
): readonly GrowthOrder[] {
  if (count <= 0 || clouds.some((cloud) => isAwaited(service.name, cloud))) return []
  const usable = clouds
    .filter((cloud) => isUsable(cloud) && hereOf(service, cloud).refusal === undefined)
    .toSorted(cheapestFirst(service))
  const isByPrice = service.movesForPrice === true && currenciesOf(service, clouds).length === 1
  const rankOf = (cloud: CloudSight) => {
    const { isEvicting, price = Number.MAX_VALUE } = hereOf(service, cloud)
    if (isEvicting === true) return Number.POSITIVE_INFINITY
    if (cloud.isDestination === true) return -1
    if (!isByPrice) return 0
    return cloud.weight === 0 ? Number.MAX_VALUE : price
  }
  const orders: GrowthOrder[] = []
  for (const [, equals] of [...Map.groupBy(usable, rankOf)].toSorted(([one], [other]) => one - other)) {
    orders.push(...spread(service, equals, rooms, count - sumOf(orders)))
  }
  return orders
}

/** Those in which clouds state the price of a service. Prices can be compared only if there is one. */
export function currenciesOf(service: ScalableService, clouds: readonly CloudSight[]): readonly string[] {
  return [...new Set(clouds.flatMap((cloud) => hereOf(service, cloud).currency ?? []))].toSorted(compareStrings)
}

/** Clouds without a price come last; equal ones are ordered by name, so that everybody decides the same. */
export function cheapestFirst(service: ScalableService): (one: CloudSight, other: CloudSight) => number {
  const priceOf = (cloud: CloudSight) => hereOf(service, cloud).price ?? Number.MAX_VALUE
  return (one, other) => priceOf(one) - priceOf(other) || compareStrings(one.name, other.name)
}

function spread(
  service: ScalableService,
  clouds: readonly CloudSight[],
  rooms: Map<string, number>,
  count: number,
): readonly GrowthOrder[] {
  const places = clouds.map((cloud) => {
    const { live, coming } = hereOf(service, cloud)
    return { cloud: cloud.name, count: live + coming, before: live + coming }
  })
  const roomIn = (cloud: string) => rooms.get(cloud) ?? 0
  const target = {
    service: service.name,
    kind: 'scalable',
    total: sumOf(places) + count,
    mostIn: () => Infinity,
  } as const
  spreadMachines(
    target,
    places,
    clouds,
    ({ cloud }) => roomIn(cloud) >= 1,
    ({ cloud }) => rooms.set(cloud, roomIn(cloud) - 1),
  )
  return places.flatMap(({ cloud, count: after, before }) =>
    after === before ? [] : [{ service: service.name, cloud, count: after - before }],
  )
}
