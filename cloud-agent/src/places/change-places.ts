import { spotCount } from '@muster/clusters/planning/spot-share.ts'
import type { SpotWish } from '@muster/protocol/wire/clusters.ts'
import type { ScaleTarget } from '@muster/protocol/wire/scaling.ts'
import type { PlaceNews } from './compare-list.ts'
import { isEvicting } from './eviction-news.ts'
import { endingOf, isServing, isSpot, type MachineSize, type Market, mayExist, newPlace, type Place } from './place.ts'

/** How many machines of a service its cluster wants in this cloud. */
export interface ServiceWish {
  readonly service: string
  /** A fixed service keeps its numbers: the next machine of a number waits until the one before is gone. */
  readonly isFixed: boolean
  /** Two of them would do harm: a silent one is replaced only once the cloud says that it is gone. */
  readonly isSingle: boolean
  readonly count: number
  /** Machines of it that other clouds are still to have: as many stay here, above `count`, until those have joined. */
  readonly awaited: number
  /** It goes to another cloud, and starts there once it is gone here: those that need it must not keep it. */
  readonly isMoving?: boolean
  /** Generations of machines that came from another cloud begin above it. @default 0 */
  readonly firstGeneration?: number
  /** Services of this cloud that must work first. */
  readonly dependsOn: readonly string[]
  /** See `Place.build`; machines of another build are replaced, a few at a time. */
  readonly build: string
  readonly size: MachineSize
  /** Which part of them its cloud may take back; left out where there are no such machines. */
  readonly spot?: SpotWish
  /** Numbers of machines without work, which go first. */
  readonly idle?: ReadonlySet<number>
  /** Those of them that go because others have taken over. */
  readonly moves?: NonNullable<ScaleTarget['moves']>
  /** Its owner moves it out of this cloud. That changes only what people are told. */
  readonly isLeaving?: boolean
}

/** What a cluster wants of this cloud. */
export interface ClusterWish {
  readonly cluster: string
  /** The name of this cloud in the cluster's definition. */
  readonly cloud: string
  readonly services: readonly ServiceWish[]
  /** Names of places whose machines take no new work and stay. */
  readonly drained: ReadonlySet<string>
  /** Names of places whose machines have asked to be replaced: they count as those of another build. */
  readonly retiring?: ReadonlySet<string>
}

/** New places, and events for those that are there. */
export interface PlaceChanges {
  readonly added: readonly Place[]
  readonly news: readonly PlaceNews[]
}

/** Part of a service's machines that is replaced at a time. */
const ROLLING_PART = 0.1

/** What the changes depend on besides wishes and places. */
export interface WishFacts {
  readonly now: number
  /** Whether enough members of a fixed service work, by the probes of its cloud. */
  isReady(service: string): boolean
  /** Whether no machine of a service is started now, by the wish of the cluster's owner: then none gives way to a new one. */
  isHeld(service: ServiceWish): boolean
  /** Whether a machine is not heard any more, and another one may take its place. */
  isLost(place: Place): boolean
  /** Whether the cloud has machines of this cluster that no place owns, as a former agent leaves them. */
  readonly hasOthers: boolean
  /** The highest generation that a numbered place of a service ever had; 0 before the first. */
  generationOf(service: string, slot: number): number
}

/**
 * The changes that bring the places of one cluster closer to its wishes. Asked again after each change, it ends with no
 * changes.
 *
 * Fixed services come in the order of their dependencies and go in the opposite one. A new machine joins before the one that
 * it replaces is drained, except where the service keeps its numbers. The place of a machine that is lost counts as free: the
 * next generation keeps the lost one out of the cluster.
 *
 * @param places - all of the cluster in this cloud that are not gone
 */
export function changePlaces(wish: ClusterWish, places: readonly Place[], facts: WishFacts): PlaceChanges {
  const named = new Set(wish.services.map(({ service }) => service))
  const dropped = places.filter((place) => !named.has(place.slot.service))
  const changes = wish.services.map((service) => changeService(wish, service, places, facts))
  const isOther = ({ name, maintenance }: Place) => wish.drained.has(name) !== (maintenance !== undefined)
  return {
    added: changes.flatMap(({ added }) => added),
    news: [
      ...places.filter((place) => isServing(place) && isOther(place)).map((place) => maintenanceFor(wish, place)),
      ...dropped.filter(isServing).map((place) => drainFor('unwanted', place)),
      ...changes.flatMap(({ news }) => news),
    ],
  }
}

function changeService(
  wish: ClusterWish,
  service: ServiceWish,
  places: readonly Place[],
  facts: WishFacts,
): PlaceChanges {
  const own = places.filter(({ slot, phase }) => slot.service === service.service && phase !== 'gone')
  const isDrained = ({ name }: Place) => wish.drained.has(name)
  // Its owner may have switched a drained machine off.
  const isMissed = (place: Place) => !isDrained(place) && facts.isLost(place)
  const isHeard = (place: Place) => service.isSingle || service.count === 0 || !isMissed(place)
  const serving = own.filter((place) => isServing(place) && isHeard(place))
  // A drained machine is replaced by one of the new build only when it is to work again.
  const isCurrent = (place: Place) =>
    (place.build === service.build && wish.retiring?.has(place.name) !== true) || isDrained(place)
  const current = serving.filter(isCurrent)
  const outdated = serving.filter((place) => !isCurrent(place))
  const missing = service.count - current.length
  const resumed = own.filter((place) => canResume(place, service) && isCurrent(place)).slice(0, Math.max(0, missing))
  const leaving = own.filter(({ ending }) => ending?.reason === 'replaced').length
  const room = service.count + surgeOf(service) - current.length - outdated.length - leaving
  const areNeedsReady = service.dependsOn.every(facts.isReady)
  const mayStart = areNeedsReady && !(service.isSingle && facts.hasOthers)
  const wanted = mayStart ? Math.min(missing - resumed.length, room) : 0
  const slots = freeSlots(service, own.filter(isHeard), wanted)
  const added = newPlaces(wish, service, slots, { ...facts, own, staying: [...current, ...resumed] })
  const isNeeded = service.count === 0 && service.isMoving !== true && hasDependents(wish, service, places)
  const surplus = isNeeded ? [] : unwantedNow(service, current, outdated, isDrained)
  // Workers that wait for their turn would be started although what they need has failed since.
  const early = areNeedsReady || service.isFixed ? [] : current.filter(({ phase }) => phase === 'wanted')
  const unwanted = [...new Set([...surplus, ...early])]
  return {
    added,
    news: [
      ...resumed.map(({ name }): PlaceNews => ({ place: name, event: { type: 'resume' } })),
      ...unwanted.map((place) => drainSurplus(service, place)),
      ...(isNeeded || facts.isHeld(service) ? [] : replacedNow(service, current, outdated)).map((place) =>
        drainFor('replaced', place),
      ),
    ],
  }
}

/**
 * Places with these numbers. Machines on spot come first, until the service has its share of them. While the cloud takes them back,
 * a service with a fallback gets none.
 */
function newPlaces(
  { cluster, cloud }: ClusterWish,
  { service, build, size, spot, count, firstGeneration = 0 }: ServiceWish,
  slots: readonly number[],
  {
    own,
    staying,
    generationOf,
    now,
  }: Pick<WishFacts, 'generationOf' | 'now'> & Record<'own' | 'staying', readonly Place[]>,
): readonly Place[] {
  const isOrdinary = spot === undefined || (spot.fallback === true && isEvicting(own, now))
  const spotLeft = isOrdinary ? 0 : spotCount(spot, count) - staying.filter(isSpot).length
  const spotMarket: Market = spot?.fallback === true ? 'spot-first' : 'spot'
  return slots.map((slot, index) => {
    const generation = Math.max(firstGeneration, generationOf(service, slot)) + 1
    const market = index < spotLeft ? spotMarket : 'ordinary'
    return newPlace({ cluster, slot: { service, cloud, slot, generation }, build, size, market }, now)
  })
}

/** A machine that leaves only because fewer were wanted a moment ago, or others needed its room, is the cheapest one to have. */
function canResume({ phase, ending, build }: Place, service: ServiceWish): boolean {
  const isSpared = ending?.reason === 'unwanted' || ending?.reason === 'displaced'
  return phase === 'draining' && isSpared && build === service.build
}

/** Machines above the wished count while others are replaced. */
function surgeOf({ isFixed, count }: ServiceWish): number {
  return isFixed ? 0 : Math.max(1, Math.floor(count * ROLLING_PART))
}

/** The machines above the wished count that can go now. */
function unwantedNow(
  service: ServiceWish,
  current: readonly Place[],
  outdated: readonly Place[],
  isDrained: (place: Place) => boolean,
): readonly Place[] {
  const all = service.count === 0 ? [...current, ...outdated] : current
  if (all.length <= service.count) return []
  const surplus = all.toSorted(leastUsefulFirst(isDrained, service.idle)).slice(0, all.length - service.count)
  const isUseful = (place: Place) => hasJoined(place) && !isDrained(place)
  const useful = surplus.filter(isUseful)
  const leaving = useful.slice(0, Math.max(0, useful.length - service.awaited))
  return [...surplus.filter((place) => !isUseful(place)), ...leaving]
}

/** The machines of a former build that can go now. */
function replacedNow(service: ServiceWish, current: readonly Place[], outdated: readonly Place[]): readonly Place[] {
  if (service.count === 0 || outdated.length === 0) return []
  const unused = outdated.filter((place) => !hasJoined(place))
  const used = outdated.filter(hasJoined)
  if (service.isFixed) {
    const isComplete = current.length + outdated.length >= service.count && current.every(hasJoined)
    return [...unused, ...(isComplete && unused.length === 0 ? used.slice(0, 1) : [])]
  }
  const spare = current.filter(hasJoined).length + used.length - service.count
  return [...unused, ...used.slice(0, Math.max(0, spare))]
}

function hasJoined({ phase }: Place): boolean {
  return phase === 'joined'
}

/** A cluster that ends needs its head until its workers are done. */
function hasDependents({ services }: ClusterWish, { service }: ServiceWish, places: readonly Place[]): boolean {
  const dependents = services.filter(({ dependsOn }) => dependsOn.includes(service)).map((one) => one.service)
  return places.some(({ slot, phase }) => phase !== 'gone' && dependents.includes(slot.service))
}

/**
 * Drained machines go first, then those that are named as idle: some fail every job, and others that boot are no better. Then those
 * that were not asked for yet, those that have not joined, and those with the highest numbers; of one number the former one. A
 * queue that needs fewer machines is no word of the owner: there, drained ones stay.
 */
export function leastUsefulFirst(
  isDrained: (place: Place) => boolean,
  idle: ReadonlySet<number> | undefined,
): (left: Place, right: Place) => number {
  const rank = (place: Place) => {
    if (isDrained(place)) return idle === undefined ? 0 : 5
    if (!hasJoined(place)) return mayExist(place) ? 3 : 2
    return idle?.has(place.slot.slot) === true ? 1 : 4
  }
  return (left, right) =>
    rank(left) - rank(right) || right.slot.slot - left.slot.slot || left.slot.generation - right.slot.generation
}

function maintenanceFor({ drained }: ClusterWish, { name }: Place): PlaceNews {
  return { place: name, event: { type: 'maintain', isWanted: drained.has(name) } }
}

function drainSurplus({ moves, isLeaving }: ServiceWish, place: Place): PlaceNews {
  if (moves === undefined || !moves.slots.includes(place.slot.slot)) {
    // Not `moved`: it is taken back when its cloud is used again.
    return drainFor('unwanted', place, isLeaving === true ? `the workers are moved out of ${place.slot.cloud}` : '')
  }
  return {
    place: place.name,
    event: { type: 'drain', ending: { ...endingOf('moved'), words: `it moves ${moves.why}` } },
  }
}

function drainFor(reason: 'unwanted' | 'replaced', { name }: Place, words = ''): PlaceNews {
  return { place: name, event: { type: 'drain', ending: { ...endingOf(reason), words } } }
}

/** The lowest numbers that no place has, not even one that is being deleted. */
function freeSlots({ isFixed, count }: ServiceWish, places: readonly Place[], wanted: number): readonly number[] {
  if (wanted <= 0) return []
  const taken = new Set(places.map(({ slot }) => slot.slot))
  const highest = isFixed ? count : taken.size + wanted
  const free = Array.from({ length: highest }, (_, slot) => slot).filter((slot) => !taken.has(slot))
  return free.slice(0, wanted)
}
