import { type Backoffs, backOffAfter, resumeCreated, resumeFreed, resumeJoined } from './backoffs.ts'
import type { PlaceNews } from './compare-list.ts'
import { addMachine } from './costs.ts'
import type { Ledger, LedgerEffect, LedgerRules, LedgerStep, PlaceChange } from './ledger.ts'
import { nextPlace } from './next-place.ts'
import { isSpot, type Place } from './place.ts'
import { addCost } from './spending.ts'
import { toPurpose } from './usage.ts'

/** Tells places their news, in order, and learns from what becomes of them. The ledger is the same one if nothing changes. */
export function tellPlaces(ledger: Ledger, news: readonly PlaceNews[], rules: LedgerRules): LedgerStep {
  if (news.length === 0) return { ledger, effects: [], changes: [] }
  // Most news change nothing.
  let copy: Map<string, Place> | undefined
  const effects: LedgerEffect[] = []
  const changes: PlaceChange[] = []
  let { backoffs, spending, costs } = ledger
  for (const { place: name, event } of news) {
    const before = (copy ?? ledger.places).get(name)
    if (before === undefined) continue
    const { place, effects: wanted } = nextPlace(before, event, rules)
    backoffs = learn(backoffs, before, place, rules)
    if (before.instance !== undefined && place.instance === undefined) {
      spending = addCost(spending, rules.limits.userOf(before.cluster).account, before, rules.now)
      costs = addMachine(costs, before, rules.now)
    }
    for (const effect of wanted) effects.push({ type: 'place', place: name, effect })
    if (place === before) continue
    copy ??= new Map(ledger.places)
    if (place.phase === 'gone') copy.delete(name)
    else copy.set(name, place)
    changes.push({ before, after: place })
  }
  return {
    ledger: copy === undefined ? ledger : { ...ledger, places: copy, backoffs, spending, costs },
    effects,
    changes,
  }
}

/** What one machine's fate says about the next ones. */
function learn(backoffs: Backoffs, before: Place, after: Place, { now, chance }: LedgerRules): Backoffs {
  if (after === before) return backoffs
  const purpose = toPurpose(after)
  const created = () => resumeCreated(backoffs, purpose, after.askedAt ?? 0)
  if (before.phase !== 'joined' && after.phase === 'joined') return resumeJoined(created(), purpose)
  if (before.peer !== undefined && before.instance !== undefined && after.instance === undefined) {
    return resumeFreed(backoffs, purpose, now)
  }
  if (before.phase !== 'booting' && after.phase === 'booting') return created()
  const { ending } = after
  if (before.ending !== undefined || ending === undefined) return backoffs
  const code = ending.reason === 'not-joined' ? 'not-joined' : ending.code
  // One that has worked and broke, or was taken back, says nothing about the next one, which is needed at once.
  const isTaken = code === 'capacity' && isSpot(before)
  if (before.peer !== undefined && (code === 'unavailable' || isTaken)) return backoffs
  return code === undefined ? backoffs : backOffAfter(backoffs, { ...purpose, code, words: ending.words }, now, chance)
}
