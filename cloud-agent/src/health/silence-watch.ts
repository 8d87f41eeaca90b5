import type { Silence, SilenceReport } from '../lifecycle/liveness.ts'
import type { MemberUpdates } from './member-updates.ts'

/**
 * Maximum gap between two checks. A longer gap means that the agent itself was paused, so it does not count against the
 * machines.
 */
const MAX_GAP_MS = 60_000

/**
 * Tracks how long each machine has been unreachable. The timers restart after a long gap between checks, such as a host
 * suspend.
 *
 * @returns a function that takes the names of the currently unreachable records and the time in epoch milliseconds
 */
export function createSilenceWatch(): (current: Omit<MemberUpdates, 'updates'>, now: number) => SilenceReport {
  let report: SilenceReport = { silent: new Map(), suspected: new Map() }
  let checkedAt = Number.NEGATIVE_INFINITY
  return ({ unreachable, suspected }, now) => {
    const isGap = Math.abs(now - checkedAt) > MAX_GAP_MS
    checkedAt = now
    const withStartTimes = (names: readonly string[], before: Silence): Silence =>
      names.length + before.size === 0
        ? before
        : new Map(names.map((name) => [name, isGap ? now : (before.get(name) ?? now)]))
    report = {
      silent: withStartTimes(unreachable, report.silent),
      suspected: withStartTimes(suspected, report.suspected),
    }
    return report
  }
}
