import { countWords } from '@muster/protocol/format/count.ts'
import { spanWords } from '@muster/protocol/format/duration.ts'
import { type Static, Type } from 'typebox'
import type { PlaceChange } from '../places/ledger.ts'
import { type EndReason, isServing, type Place } from '../places/place.ts'

/** The last machine of a service that has found no work. */
export const Fizzle = Type.Object({
  /** When it ended, epoch milliseconds. */
  at: Type.Integer(),
  /** Since it had joined. */
  livedMs: Type.Integer(),
})
export type Fizzle = Static<typeof Fizzle>

/** A service in this cloud whose machines fetch their work from a queue that nobody here sees. */
export interface VacuumSight {
  /** Of the service, without those that are lost. */
  readonly places: readonly Place[]
  /** Most machines of it that this cloud may have, by the definition. */
  readonly most: number
  /** Machines that the cloud still has room for; undefined when it does not say so. */
  readonly room: number | undefined
  /** A machine that lives longer has found work. */
  readonly fizzleMs: number
  readonly fizzle: Fizzle | undefined
  readonly now: number
}

/** How many machines there shall be, and why, for people. */
export interface VacuumDecision {
  readonly count: number
  readonly why: string
}

const MINUTE_MS = 60_000
/** Of the most machines, for each minute. */
const STARTED_PART = 0.1

/**
 * Vcycle's rule. Machines that find no work end by themselves, soon. While others live on there is work, and more are started.
 * After one that ended early nothing is started for a while; then one machine looks for all.
 */
export function decideVacuum(sight: VacuumSight): VacuumDecision {
  const { places, most, room, fizzleMs, fizzle, now } = sight
  const serving = places.filter(isServing)
  const working = serving.filter(({ phase, since }) => phase === 'joined' && now - since >= fizzleMs)
  const looking = serving.length - working.length
  const atOnce = Math.max(1, Math.floor(most * STARTED_PART))
  const left = Math.min(most, serving.filter(({ phase }) => phase !== 'wanted').length + (room ?? Infinity))
  const mayStart = atOnce - places.filter((place) => isFresh(place, now)).length
  const more = (wanted: number, why: string): VacuumDecision => {
    const count = Math.min(left, serving.length + Math.max(0, Math.min(wanted, mayStart)))
    if (wanted <= 0 || serving.length < left) return { count, why }
    return { count, why: `${why}; ${left < most ? 'the cloud has no room for more' : `at most ${most} may be here`}` }
  }
  if (fizzle !== undefined && !working.some(({ since }) => since > fizzle.at)) {
    const found = `a machine ended after ${spanWords(fizzle.livedMs)}, so there was no work`
    if (now - fizzle.at < fizzleMs) return more(0, `${found}; none is started for ${spanWords(fizzleMs)}`)
    return more(looking === 0 ? 1 : 0, `${found}; one machine looks whether there is some again`)
  }
  const span = spanWords(fizzleMs)
  if (working.length > 0)
    return more(atOnce, `there is work: ${countWords(working.length, 'machine')} had some for ${span}`)
  return more(atOnce - looking, `the first machines look for work; more come when one has had some for ${span}`)
}

/** Whether it counts as started within this minute. */
function isFresh({ phase, askedAt = 0 }: Place, now: number): boolean {
  return phase === 'wanted' || now - askedAt < MINUTE_MS
}

/** Ends that a machine brings about itself, as its cloud tells them. */
const BY_ITSELF: ReadonlySet<EndReason> = new Set(['stopped', 'deleted', 'failed'])

/**
 * What is to be remembered of machines without work after a machine has changed.
 *
 * @param fizzle - what was remembered before
 */
export function fizzleAfter(
  fizzle: Fizzle | undefined,
  { before, after }: PlaceChange,
  { fizzleMs, now }: Pick<VacuumSight, 'fizzleMs' | 'now'>,
): Fizzle | undefined {
  if (before?.phase !== 'joined' || before.ending !== undefined || before.maintenance !== undefined) return fizzle
  if (after.ending === undefined || !BY_ITSELF.has(after.ending.reason)) return fizzle
  const at = before.stoppedSince ?? now
  const livedMs = Math.max(0, at - before.since)
  if (livedMs < fizzleMs) return { at, livedMs }
  return fizzle !== undefined && before.since > fizzle.at ? undefined : fizzle
}
