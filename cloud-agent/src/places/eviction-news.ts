import type { Eviction } from '@muster/protocol/wire/assignments.ts'
import type { PlaceEvent } from './next-place.ts'
import { isSpot, type Place } from './place.ts'

/** Evictions come in waves. A machine that was only warned may drain for much longer than one lasts. */
const WAVE_MS = 600_000

/** Whether the cloud is taking spot machines back, and would take a new one too. @param places - of one service */
export function isEvicting(places: readonly Place[], now: number): boolean {
  return places.some((place) => place.ending?.reason === 'evicted' && isSpot(place) && now - place.since < WAVE_MS)
}

/**
 * What the word of a machine that its cloud takes it back means for its place: another one is made at once. When the notice
 * is withdrawn, the machine works again, and the surplus one goes.
 *
 * @param eviction - null when there is no notice; undefined when the machine does not know
 * @returns undefined when nothing is new
 */
export function evictionNews(place: Place, eviction: Eviction | null | undefined): PlaceEvent | undefined {
  const { phase, ending, maintenance } = place
  // What its owner works on stays with him until the cloud ends it.
  if (eviction === undefined || maintenance !== undefined || (phase !== 'joined' && phase !== 'draining'))
    return undefined
  const isEvicted = ending?.reason === 'evicted'
  if (eviction === null) return isEvicted ? { type: 'resume' } : undefined
  const { from, endsAt } = eviction
  const words =
    endsAt === undefined ? `${from} has told it that it may end soon` : `${from} has told it that it ends at ${endsAt}`
  if (isEvicted && ending.words === words) return undefined
  return { type: 'drain', ending: { reason: 'evicted', words, code: undefined } }
}
