import type { HeardCloud, QueueReading, ScalingDecision } from '@muster/clusters/autoscaler/decide-machines.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'

/** The last word of the head, when the agents of all clouds have taken it. */
export interface SettledClouds {
  readonly definition: ClusterDefinition
  /** See `wordOf`. */
  readonly word: unknown
  /** Until then it need not be repeated; by the monotonic clock. */
  readonly until: number
}

/**
 * What agents act on, to compare decisions by `isSameJson`: how many machines there shall be, and how many have no work, for their costs.
 * The reasons, which people read, may be a little old.
 */
export function wordOf(
  { services }: ClusterDefinition,
  { targets, phases, allowances }: ScalingDecision,
  reading: QueueReading | undefined,
): unknown {
  const counts = Array.from(targets, ([cloud, all]) => [cloud, all.map(({ count, idle }) => [count, idle])])
  const unused = reading?.workers
    .filter(({ usedSlots }) => usedSlots === 0)
    .map(({ service, cloud }) => [service, cloud])
  // A spot worker that takes no more jobs may have an eviction notice, which only its agent can tell.
  const onSpot = services.flatMap(({ name, spot }) =>
    spot === undefined ? [] : reading?.workers.filter(({ service }) => service === name).length,
  )
  return [counts, [...phases], allowances, unused, onSpot]
}

/** Whether the agents of all clouds have answered since then, and none has left the last word open. */
export function haveAllTaken(
  { clouds }: ClusterDefinition,
  heard: ReadonlyMap<string, HeardCloud>,
  since: number,
): boolean {
  return clouds.every(({ name, agents = [] }) => {
    const cloud = heard.get(name)
    return agents.length === 0 || (cloud !== undefined && cloud.at >= since && cloud.told === undefined)
  })
}

/** The answers of settled clouds, as they would be now. */
export function answersNow(heard: ReadonlyMap<string, HeardCloud>, now: number): ReadonlyMap<string, HeardCloud> {
  return new Map(Array.from(heard, ([name, cloud]) => [name, { ...cloud, at: now }]))
}
