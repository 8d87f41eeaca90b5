import type { MemberView, Slot } from '@muster/mesh/mesh.ts'
import type { PlaceNews } from '../places/compare-list.ts'
import type { Place } from '../places/place.ts'
import type { Silence } from '../places/silence.ts'

/** What the mesh says about the machines of a cluster. */
export interface MemberNews {
  /** Who has joined, and whom the cloud should be asked about because it has fallen silent. */
  readonly news: readonly PlaceNews[]
  /** Names of places whose machines have joined and are not heard. */
  readonly unheard: readonly string[]
  /** The same for those whose silence may be the fault of this agent: the mesh suspects them, or hears nobody at all. */
  readonly doubted: readonly string[]
}

/**
 * Compares the members of a cluster with its places.
 *
 * @param places - of that cluster
 * @param silent - those that were not heard at the last look
 * @param isWorker - whether machines of a service come in any number
 */
export function memberNews(
  members: readonly MemberView[],
  places: readonly Place[],
  silent: Pick<Silence, 'has'>,
  isWorker: (service: string) => boolean,
): MemberNews {
  const bySlot = new Map(places.map((place) => [keyOf(place.slot), place]))
  const statuses = new Map(members.map(({ peer, status }) => [peer, status]))
  const statusOf = ({ peer = '' }: Place) => statuses.get(peer)
  // An agent that hears nobody, not even the coordinator, is cut off itself.
  const isCutOff = members.every(({ isSelf, status }) => isSelf || status !== 'alive')
  const missed = places.filter((place) => place.phase === 'joined' && statusOf(place) !== 'alive')
  const isDoubted = (place: Place) => isCutOff || statusOf(place) === 'suspect'
  return {
    news: members.flatMap((member) => newsOf(member, bySlot.get(keyOf(member.slot)), { silent, isWorker })),
    unheard: missed.filter((place) => !isDoubted(place)).map(({ name }) => name),
    doubted: missed.filter(isDoubted).map(({ name }) => name),
  }
}

function newsOf(
  { peer, address, status }: MemberView,
  place: Place | undefined,
  { silent, isWorker }: { readonly silent: Pick<Silence, 'has'>; isWorker(service: string): boolean },
): readonly PlaceNews[] {
  if (place === undefined) return []
  if (isSilent({ status })) {
    const isNew = place.peer === peer && !silent.has(place.name)
    return isNew ? [{ place: place.name, event: { type: 'unlisted' } }] : []
  }
  // Its address tells it from a double, so it is waited for while the cloud has not told the instance.
  const isKnown = place.instance !== undefined || address !== undefined
  // Most tell it a moment after they have joined.
  const isNew = place.peer === undefined || (place.peer === peer && address !== undefined && place.address !== address)
  if (!isNew || !isKnown) return []
  return [{ place: place.name, event: { type: 'joined', peer, address, isWorker: isWorker(place.slot.service) } }]
}

function keyOf({ service, cloud, slot, generation }: Slot): string {
  return `${cloud}/${service}/${slot}/${generation}`
}

/** Whether a member is not heard any more. */
function isSilent({ status }: Pick<MemberView, 'status'>): boolean {
  return status === 'gone' || status === 'left'
}
