import type { Price } from '@muster/protocol/wire/clouds.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import { MAX_MOVABLE, type ScaleState } from '@muster/protocol/wire/scaling.ts'
import { isEvicting } from '../places/eviction-news.ts'
import { isWorking, type Place } from '../places/place.ts'
import { countUnreplaced } from './evicted-workers.ts'
import type { KnownTargets } from './scaling-targets.ts'

/** What the head has to know to move workers. */
export interface MovingFacts {
  readonly known: KnownTargets | undefined
  /** Names of places whose machines have asked to be moved. */
  readonly wishes: ReadonlySet<string>
  readonly price: Price | undefined
  isLost(place: Place): boolean
  readonly now: number
}

/** A younger machine does not move for price: it has not been worth its boot yet, and prices may swing back. */
const AGED_MS = 3_600_000

/** Which workers of a service could move, and which do; empty for most. @param places - all of the service */
export function movingState(
  { name, spot, moveForPrice }: ClusterService,
  places: readonly Place[],
  { known, wishes, price, isLost, now }: MovingFacts,
): Pick<ScaleState, 'currency' | 'aged' | 'wishing' | 'moving' | 'isEvicting' | 'unreplaced'> {
  // The head has just named them: they drain in a moment.
  const named = known?.targets.find(({ service }) => service === name)?.moves?.slots ?? []
  const isNamed = (place: Place) => isWorking(place) && named.includes(place.slot.slot)
  const numbersOf = (isChosen: (place: Place) => boolean) =>
    places
      .filter((place) => isChosen(place) && isWorking(place) && !isNamed(place) && !isLost(place))
      .slice(0, MAX_MOVABLE)
      .map(({ slot }) => slot.slot)
  const wishing = wishes.size === 0 ? [] : numbersOf((place) => wishes.has(place.name))
  const moving = places.filter(
    (one) => (one.phase === 'draining' && one.ending?.reason === 'moved') || isNamed(one),
  ).length
  const unreplaced = countUnreplaced(known?.evicted, name)
  const isAged = ({ askedAt, since }: Place) => now - (askedAt ?? since) > AGED_MS
  return {
    ...(moveForPrice === true && price !== undefined && { currency: price.currency, aged: numbersOf(isAged) }),
    ...(wishing.length > 0 && { wishing }),
    ...(moving > 0 && { moving }),
    ...(spot !== undefined && (unreplaced > 0 || isEvicting(places, now)) && { isEvicting: true }),
    ...(unreplaced > 0 && { unreplaced }),
  }
}
