import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { ScalableService } from '../definition/scalable-services.ts'
import { spreadMachines, sumOf } from '../planning/spread-machines.ts'
import type { ScalingRequest } from './scale-up.ts'
import { type CloudView, isPendingDestination, isUsable, serviceIn } from './scaling-view.ts'

/**
 * Cancels the drain of up to `count` machines, cheapest cloud first. Machines that are migrating or being evicted keep
 * draining.
 */
export function cancelDrains(
  service: ScalableService,
  clouds: readonly CloudView[],
  count: number,
): readonly ScalingRequest[] {
  const requests: ScalingRequest[] = []
  for (const cloud of clouds.filter(isUsable).toSorted(cheapestFirst(service))) {
    const { draining, moving = 0, isEvicting } = serviceIn(service, cloud)
    const resumableCount = isEvicting === true ? 0 : Math.min(draining - moving, count - sumOf(requests))
    if (resumableCount > 0) requests.push({ service: service.name, cloud: cloud.name, count: resumableCount })
  }
  return requests
}

/**
 * Distributes new machines over the clouds: by weight, as the planner does, or by price first if the service has
 * `moveForPrice`. A cloud that is reclaiming spot instances is the last resort. The destination cloud of a migration
 * comes first, and while that cloud is opening, nothing is launched elsewhere.
 *
 * @param capacities - free machine count by cloud name; this function subtracts the machines that it requests
 */
export function requestLaunches(
  service: ScalableService,
  clouds: readonly CloudView[],
  capacities: Map<string, number>,
  count: number,
): readonly ScalingRequest[] {
  if (count <= 0 || clouds.some((cloud) => isPendingDestination(service.name, cloud))) return []
  const usableClouds = clouds
    .filter((cloud) => isUsable(cloud) && serviceIn(service, cloud).refusal === undefined)
    .toSorted(cheapestFirst(service))
  const isByPrice = service.movesForPrice === true && currenciesOf(service, clouds).length === 1
  const rankOf = (cloud: CloudView) => {
    const { isEvicting, price = Number.MAX_VALUE } = serviceIn(service, cloud)
    if (isEvicting === true) return Number.POSITIVE_INFINITY
    if (cloud.isDestination === true) return -1
    if (!isByPrice) return 0
    return cloud.weight === 0 ? Number.MAX_VALUE : price
  }
  const requests: ScalingRequest[] = []
  for (const [, sameRankClouds] of [...Map.groupBy(usableClouds, rankOf)].toSorted(([left], [right]) => left - right)) {
    requests.push(...spread(service, sameRankClouds, capacities, count - sumOf(requests)))
  }
  return requests
}

/** The distinct currencies in which the clouds price a service. Prices are comparable only if there is exactly one. */
export function currenciesOf(service: ScalableService, clouds: readonly CloudView[]): readonly string[] {
  return [...new Set(clouds.flatMap((cloud) => serviceIn(service, cloud).currency ?? []))].toSorted(compareStrings)
}

/** Sorts clouds by price, unpriced ones last. Ties are broken by name to keep decisions deterministic. */
export function cheapestFirst(service: ScalableService): (left: CloudView, right: CloudView) => number {
  const priceOf = (cloud: CloudView) => serviceIn(service, cloud).price ?? Number.MAX_VALUE
  return (left, right) => priceOf(left) - priceOf(right) || compareStrings(left.name, right.name)
}

function spread(
  service: ScalableService,
  clouds: readonly CloudView[],
  capacities: Map<string, number>,
  count: number,
): readonly ScalingRequest[] {
  const allocations = clouds.map((cloud) => {
    const { live, provisioning } = serviceIn(service, cloud)
    return { cloud: cloud.name, count: live + provisioning, before: live + provisioning }
  })
  const capacityIn = (cloud: string) => capacities.get(cloud) ?? 0
  const target = {
    service: service.name,
    kind: 'scalable',
    total: sumOf(allocations) + count,
    maxIn: () => Infinity,
  } as const
  spreadMachines(
    target,
    allocations,
    clouds,
    ({ cloud }) => capacityIn(cloud) >= 1,
    ({ cloud }) => capacities.set(cloud, capacityIn(cloud) - 1),
  )
  return allocations.flatMap(({ cloud, count: after, before }) =>
    after === before ? [] : [{ service: service.name, cloud, count: after - before }],
  )
}
