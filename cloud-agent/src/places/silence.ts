import { isMany } from './alarms.ts'
import type { PlaceNews } from './compare-list.ts'
import type { Ledger, LedgerRules, LedgerStep } from './ledger.ts'
import { endingOf, isWorking, type Place } from './place.ts'
import { tellPlaces } from './tell-places.ts'

/** Since when machines that have joined are not heard, by the name of their place; epoch milliseconds. */
export type Silence = ReadonlyMap<string, number>

/** Which machines an agent misses. */
export interface SilenceReport {
  readonly silent: Silence
  /** Their silence may be the fault of the agent: they count for its alarm, and none of them is given up. */
  readonly doubted: Silence
}

/** Above the longest time in which a mesh of 1000 members misses one, and the reboot of a host. */
export const DEFAULT_SILENCE_LIMIT_MS = 180_000
/** Parts of the limit. Shorter silence is nothing: connections break, agents start again. */
const NOTICED = 1 / 3
/** One that was replaced may come back until then; in a full account, it makes room for the next at once. */
const DELETED = 10 / 3

/**
 * Takes in which machines are not heard. One that is silent for too long is deleted, though its cloud says that it runs.
 * When many are missed at once, the agent itself is probably cut off: then it does nothing, and that time counts against nobody.
 */
export function hearSilence(ledger: Ledger, report: SilenceReport, rules: LedgerRules): LedgerStep {
  const { now, silenceLimitMs } = rules
  const wasBlind = ledger.alarm?.reason === 'many-silent'
  const isQuiet = report.silent.size + report.doubted.size + ledger.silent.size === 0 && !wasBlind
  if (isQuiet) return { ledger, effects: [], changes: [] }
  // One that its owner has drained may be switched off, repaired and started again in peace.
  const members = [...ledger.places.values()].filter(isWorking)
  const lasts = (silence: Silence, name: string, limitMs: number) => now - (silence.get(name) ?? Infinity) >= limitMs
  const isMissed = ({ name }: Place) =>
    [report.silent, report.doubted].some((silence) => lasts(silence, name, silenceLimitMs * NOTICED))
  // Machines of a former agent never speak to one with another key: their silence is no sign of blindness.
  const known = members.filter(({ peer }) => peer !== undefined)
  const alarm = alarmAfter(ledger, isMany(known.filter(isMissed).length, known.length), now)
  // Machines come back one by one: the alarm ends before the last of them are heard.
  const countsFrom = (name: string) => (wasBlind ? now : (ledger.silent.get(name) ?? 0))
  const silent = new Map(Array.from(report.silent, ([name, since]) => [name, Math.max(since, countsFrom(name))]))
  const next = { ...ledger, silent, alarm }
  if (alarm !== undefined) return { ledger: next, effects: [], changes: [] }
  const ending = endingOf('silent')
  const isFull = ledger.backoffs.has('quota')
  const limitMs = isFull ? silenceLimitMs : silenceLimitMs * DELETED
  const lost = members.filter(({ name }) => lasts(silent, name, limitMs))
  const news = lost.map(({ name }): PlaceNews => ({ place: name, event: { type: 'end', ending } }))
  return tellPlaces(next, news, rules)
}

/** Whether a machine is silent for so long that another one may take its place, though it may come back. */
export function isLost(
  { silent, alarm }: Pick<Ledger, 'silent' | 'alarm'>,
  place: Place,
  { now, silenceLimitMs }: Pick<LedgerRules, 'now' | 'silenceLimitMs'>,
): boolean {
  return alarm === undefined && isWorking(place) && now - (silent.get(place.name) ?? Infinity) >= silenceLimitMs
}

function alarmAfter({ alarm }: Ledger, isBlind: boolean, now: number): Ledger['alarm'] {
  if (isBlind) return alarm ?? { reason: 'many-silent', since: now }
  return alarm?.reason === 'many-silent' ? undefined : alarm
}
