import { formatCount } from '@muster/protocol/format/count.ts'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { type Static, Type } from 'typebox'
import type { RecordChange } from '../lifecycle/agent-state.ts'
import { type InstanceRecord, isActive, type TerminationReason } from '../lifecycle/instance-record.ts'

/** The most recent machine of a service that exited without finding work. */
export const Fizzle = Type.Object({
  /** When it exited, in epoch milliseconds. */
  at: Type.Integer(),
  /** How long it ran after joining. */
  livedMs: Type.Integer(),
})
export type Fizzle = Static<typeof Fizzle>

/** The state of a vacuum service in this cloud. Its machines pull work from a queue that Muster cannot see. */
export interface VacuumInput {
  /** The service's records, excluding lost machines. */
  readonly records: readonly InstanceRecord[]
  /** Maximum number of machines that the definition allows in this cloud. */
  readonly maxCount: number
  /** Remaining instance quota, or undefined if the cloud does not report one. */
  readonly quota: number | undefined
  /** A machine that runs at least this long is assumed to have found work. */
  readonly fizzleMs: number
  readonly fizzle: Fizzle | undefined
  readonly now: number
}

/** The desired count and a user-facing explanation. */
export interface VacuumDecision {
  readonly count: number
  readonly why: string
}

/** Fraction of the maximum count that may launch per minute. */
const LAUNCH_FRACTION_PER_MINUTE = 0.1

/**
 * Computes the desired count with Vcycle's vacuum algorithm. Machines that find no work exit quickly. While machines
 * keep running there must be work, so more are launched. After a fizzle, launches pause, and then a single machine
 * probes for work.
 */
export function decideVacuum(input: VacuumInput): VacuumDecision {
  const { records, maxCount, quota, fizzleMs, fizzle, now } = input
  const active = records.filter(isActive)
  const working = active.filter(({ phase, since }) => phase === 'joined' && now - since >= fizzleMs)
  const probingCount = active.length - working.length
  const launchesPerMinute = Math.max(1, Math.floor(maxCount * LAUNCH_FRACTION_PER_MINUTE))
  const ceiling = Math.min(maxCount, active.filter(({ phase }) => phase !== 'pending').length + (quota ?? Infinity))
  const launchesLeft = launchesPerMinute - records.filter((record) => isRecentLaunch(record, now)).length
  const scaleUpBy = (desired: number, why: string): VacuumDecision => {
    const count = Math.min(ceiling, active.length + Math.max(0, Math.min(desired, launchesLeft)))
    if (desired <= 0 || active.length < ceiling) return { count, why }
    return {
      count,
      why: `${why}; ${ceiling < maxCount ? "the cloud's quota is exhausted" : `the limit in this cloud is ${maxCount}`}`,
    }
  }
  if (fizzle !== undefined && !working.some(({ since }) => since > fizzle.at)) {
    const fizzleText = `a machine exited after ${formatDuration(fizzle.livedMs)} without finding work`
    if (now - fizzle.at < fizzleMs)
      return scaleUpBy(0, `${fizzleText}; pausing launches for ${formatDuration(fizzleMs)}`)
    return scaleUpBy(probingCount === 0 ? 1 : 0, `${fizzleText}; launching one machine to check for new work`)
  }
  const fizzleDuration = formatDuration(fizzleMs)
  if (working.length > 0)
    return scaleUpBy(
      launchesPerMinute,
      `work is available: ${formatCount(working.length, 'machine')} stayed busy for ${fizzleDuration}`,
    )
  return scaleUpBy(
    launchesPerMinute - probingCount,
    `the first machines are checking for work; more launch once one stays busy for ${fizzleDuration}`,
  )
}

/** Whether the record counts toward this minute's launches. */
function isRecentLaunch({ phase, requestedAt = 0 }: InstanceRecord, now: number): boolean {
  return phase === 'pending' || now - requestedAt < MINUTE_MS
}

/** Termination reasons that indicate that a machine shut itself down. */
const SELF_TERMINATION_REASONS: ReadonlySet<TerminationReason> = new Set(['stopped', 'deleted', 'failed'])

/** Updates a service's last fizzle after a record change. @param fizzle - the previous value */
export function fizzleAfter(
  fizzle: Fizzle | undefined,
  { before, after }: RecordChange,
  { fizzleMs, now }: Pick<VacuumInput, 'fizzleMs' | 'now'>,
): Fizzle | undefined {
  if (before?.phase !== 'joined' || before.termination !== undefined || before.maintenance !== undefined) return fizzle
  if (after.termination === undefined || !SELF_TERMINATION_REASONS.has(after.termination.reason)) return fizzle
  const at = before.stoppedSince ?? now
  const livedMs = Math.max(0, at - before.since)
  if (livedMs < fizzleMs) return { at, livedMs }
  return fizzle !== undefined && before.since > fizzle.at ? undefined : fizzle
}
