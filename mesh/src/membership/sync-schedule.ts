import { jittered } from '../hash-fraction.ts'
import type { PeerId } from '../trust/membership.ts'

/** Schedule of the periodic sync with a random neighbor (anti-entropy). Times are monotonic milliseconds. */
export interface SyncSchedule {
  readonly dueAt: number
  /** Interval after the next sync, 20 % more or less. */
  readonly waitMs: number
}

/** Interval after the start, and after a sync that brought records which gossip had missed. */
const MIN_INTERVAL_MS = 10_000
/**
 * Sync interval while gossip misses nothing. At twice this rate, syncs would be a tenth of an idle member's traffic.
 */
const MAX_INTERVAL_MS = 120_000
/** Age above which a record received by sync counts as missed by gossip, which crosses a mesh in about a second. */
const MISSED_MS = 10_000

/** Schedule of a member that has just started: it knows little, and gossip brings only new records. */
export function startSyncSchedule(self: PeerId, now: number): SyncSchedule {
  return { dueAt: now + jittered(MIN_INTERVAL_MS, 0.5, self), waitMs: MIN_INTERVAL_MS }
}

/** A sync has begun. The interval doubles while syncs bring no missed records. */
export function afterSync({ waitMs }: SyncSchedule, self: PeerId, now: number): SyncSchedule {
  return { dueAt: now + jittered(waitMs, 0.2, self, now), waitMs: Math.min(MAX_INTERVAL_MS, 2 * waitMs) }
}

/** Whether a new record from a sync should already have arrived by gossip. */
export function isMissed({ issuedAt }: { readonly issuedAt: number }, wall: number): boolean {
  return wall - issuedAt > MISSED_MS
}

/** Gossip has missed a record; there may be more. */
export function syncSoon(schedule: SyncSchedule, self: PeerId, now: number): SyncSchedule {
  const soonest = now + jittered(MIN_INTERVAL_MS, 0.2, self, now)
  return { dueAt: Math.min(schedule.dueAt, soonest), waitMs: MIN_INTERVAL_MS }
}
