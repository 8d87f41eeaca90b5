import type { ClusterCloud } from '@muster/protocol/wire/clusters.ts'
import type { MachineTarget } from './machine-targets.ts'

/** Machines of one service in one cloud, while they are counted out. */
export interface SpreadPlace {
  readonly cloud: string
  count: number
}

/** Gives machines to the places of a service, one by one, until it has all or no place may have more. */
export function spreadMachines<Place extends SpreadPlace>(
  target: MachineTarget,
  places: readonly Place[],
  clouds: readonly ClusterCloud[],
  mayGrow: (place: Place) => boolean,
  onGiven: (place: Place) => void = () => undefined,
): void {
  for (let left = target.total - sumOf(places); left > 0; left -= 1) {
    const usable = places.filter((place) => place.count < target.mostIn(place.cloud) && mayGrow(place))
    const next = leastLoaded(target, usable, clouds)
    if (next === undefined) return
    next.count += 1
    onGiven(next)
  }
}

/** Machines in all places together. */
export function sumOf(places: readonly { readonly count: number }[]): number {
  return places.reduce((total, { count }) => total + count, 0)
}

/** Workers are spread by weight; the machines of a singleton stay together, where the weight is. */
function leastLoaded<Place extends SpreadPlace>(
  { kind }: MachineTarget,
  places: readonly Place[],
  clouds: readonly ClusterCloud[],
): Place | undefined {
  const weightOf = (name: string) => clouds.find((cloud) => cloud.name === name)?.weight ?? 1
  const loadOf = ({ cloud, count }: Place) => (kind === 'singleton' ? -weightOf(cloud) : (count + 1) / weightOf(cloud))
  return places.toSorted((left, right) => loadOf(left) - loadOf(right))[0]
}
