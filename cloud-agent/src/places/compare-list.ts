import type { Instance } from '../cloud/cloud.ts'
import type { PlaceEvent } from './next-place.ts'
import { hasMember, mayExist, type Place } from './place.ts'

/** What a list of the cloud says beside the journal. */
export interface ListFindings {
  readonly events: readonly PlaceNews[]
  /** Instances with this agent's mark that no place owns: doubles, those that came after all, and those of a former agent. */
  readonly surplus: readonly SurplusInstance[]
}

/** An instance, and the name of the place that it was made for. */
export interface SurplusInstance {
  readonly id: string
  readonly name: string
  /** Its deletion was asked for. */
  readonly isEnding: boolean
  /** Epoch milliseconds, if the cloud tells it. */
  readonly createdAt: number | undefined
}

/** An event for the place of that name. */
export interface PlaceNews {
  readonly place: string
  readonly event: PlaceEvent
}

/**
 * Compares the cloud's list with the places. What is missing in it is only worth a question: lists lag behind and leave
 * out what their servers cannot reach.
 *
 * @param places - by name
 * @param agent - the mark of this agent
 */
export function compareList(
  places: ReadonlyMap<string, Place>,
  listed: readonly Instance[],
  agent: string,
): ListFindings {
  // What other agents have made is never touched.
  const marked = listed.filter(({ mark }) => mark?.agent === agent)
  const own = Map.groupBy(marked, ({ mark }) => mark?.name ?? '')
  const events: PlaceNews[] = []
  const surplus: SurplusInstance[] = []
  for (const [name, instances] of own) {
    const place = places.get(name)
    const kept = place === undefined || !mayExist(place) ? undefined : chooseInstance(place, instances)
    if (kept !== undefined) events.push({ place: name, event: { type: 'seen', instance: kept } })
    const isOver = ({ id }: Instance) => id !== (kept?.id ?? place?.instance)
    const surplusOf = ({ id, state, createdAt }: Instance) => ({ id, name, createdAt, isEnding: state === 'ending' })
    surplus.push(...instances.filter(isOver).map(surplusOf))
  }
  const isListed = ({ name, instance }: Place) => own.get(name)?.some(({ id }) => id === instance) === true
  for (const place of places.values()) {
    if (place.instance !== undefined && !isListed(place))
      events.push({ place: place.name, event: { type: 'unlisted' } })
  }
  return { events, surplus }
}

/**
 * The instance of a place among several with its name: the one that has joined, else the one that the journal knows, else the
 * oldest that has not failed.
 */
export function chooseInstance(place: Place, instances: readonly Instance[]): Instance | undefined {
  // The journal may have a double, which was found first: then the member's address tells.
  const member = instances.find((instance) => hasMember(place, instance))
  const known = member ?? instances.find(({ id }) => id === place.instance)
  // If the journal's instance is not in the list, another one must not take its place.
  return known ?? (place.instance === undefined ? instances.toSorted(byMerit)[0] : undefined)
}

function byMerit(left: Instance, right: Instance): number {
  const rank = ({ state }: Instance) => (state === 'failed' || state === 'ending' ? 1 : 0)
  const age = (left.createdAt ?? 0) - (right.createdAt ?? 0)
  return rank(left) - rank(right) || age || (left.id < right.id ? -1 : 1)
}
