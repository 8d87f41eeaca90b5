import { orderClouds, type WeightedCloud } from '../definition/cloud-order.ts'
import type { MachineTarget } from './machine-targets.ts'

/** The machine count of one service in one cloud during allocation. */
export interface CloudCount {
  readonly cloud: string
  count: number
}

/**
 * Allocates machines to clouds one at a time, until the service reaches its target or no cloud can grow. Workers follow
 * `orderClouds`, and other machines go to the first cloud that can take them.
 *
 * @param clouds - in the order of the definition
 */
export function spreadMachines<Allocation extends CloudCount>(
  target: Omit<MachineTarget, 'service'>,
  allocations: readonly Allocation[],
  clouds: readonly (WeightedCloud & { readonly name: string })[],
  mayGrow: (allocation: Allocation) => boolean,
  onAllocated: (allocation: Allocation) => void = () => undefined,
): void {
  const candidates = clouds.flatMap(({ name, weight }) =>
    allocations.filter(({ cloud }) => cloud === name).map((allocation) => ({ allocation, weight })),
  )
  const groups = target.kind === 'scalable' ? orderClouds(candidates) : candidates.map((one) => [one])
  for (let left = target.total - sumOf(allocations); left > 0; left -= 1) {
    // Slots are numbered per cloud and a singleton's names have no cloud, so its machines must share one.
    const home = target.kind === 'singleton' ? allocations.find(({ count }) => count > 0) : undefined
    const canGrow = ({ allocation }: Candidate<Allocation>) =>
      (home ?? allocation) === allocation && allocation.count < target.maxIn(allocation.cloud) && mayGrow(allocation)
    const group = groups.find((one) => one.some(canGrow)) ?? []
    const [next] = group.filter(canGrow).toSorted((one, other) => loadOf(one) - loadOf(other))
    if (next === undefined) return
    next.allocation.count += 1
    onAllocated(next.allocation)
  }
}

interface Candidate<Allocation> extends WeightedCloud {
  readonly allocation: Allocation
}

/** A cloud's count after one more machine, relative to its weight. */
function loadOf({ allocation, weight = 1 }: Candidate<CloudCount>): number {
  return (allocation.count + 1) / weight
}

/** Sums the `count` of all entries. */
export function sumOf(allocations: readonly { readonly count: number }[]): number {
  return allocations.reduce((total, { count }) => total + count, 0)
}
