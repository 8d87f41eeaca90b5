import type { Silence, SilenceReport } from '../places/silence.ts'
import type { MemberNews } from './member-news.ts'

/** Longest time between two looks: after a longer one, the agent itself was stopped, and has heard nobody. */
const LONGEST_GAP_MS = 60_000

/**
 * Remembers since when machines are not heard. Begins anew when the agent has not looked for a while, as after the sleep of
 * its host.
 *
 * @returns a function that takes the names of places that are not heard now, and the time in epoch milliseconds
 */
export function createSilenceWatch(): (missed: Omit<MemberNews, 'news'>, now: number) => SilenceReport {
  let report: SilenceReport = { silent: new Map(), doubted: new Map() }
  let lookedAt = Number.NEGATIVE_INFINITY
  return ({ unheard, doubted }, now) => {
    const isGap = Math.abs(now - lookedAt) > LONGEST_GAP_MS
    lookedAt = now
    const since = (names: readonly string[], before: Silence): Silence =>
      names.length + before.size === 0
        ? before
        : new Map(names.map((name) => [name, isGap ? now : (before.get(name) ?? now)]))
    report = { silent: since(unheard, report.silent), doubted: since(doubted, report.doubted) }
    return report
  }
}
