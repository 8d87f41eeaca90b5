import { directoryDueAt } from '../directory/next-directory.ts'
import { isPublicationDue, publicationDueAt } from '../records/own-records.ts'
import { dialingDueAt, isDialingDue } from './dialing/next-dialing.ts'
import { detectorIdleUntil } from './failure-detector/detector-idle.ts'
import type { Times } from './member-messages.ts'
import type { MemberState } from './member-state.ts'

/** A tick now would change nothing but `lastTickAt`, as nearly always. */
export function isIdle(state: MemberState, { wall, monotonic }: Times): boolean {
  const { detector } = state
  const pausedMs = monotonic - Math.max(detector.lastEventAt, state.lastTickAt)
  if (monotonic >= state.syncSchedule.dueAt || pausedMs >= detector.options.pauseMs) return false
  if (monotonic >= (detectorIdleUntil(detector) ?? monotonic) || monotonic >= directoryIdleUntil(state)) return false
  return wall < state.store.expiresAt() && !isPublicationDue(state.own, wall) && !isDialingDue(state.dialing, wall)
}

/**
 * Monotonic milliseconds before which ticks change nothing unless an event comes; now or earlier when the next tick
 * may. Lets simulations skip ticks.
 */
export function idleUntil(state: MemberState, { wall, monotonic }: Times): number {
  const { own, dialing, store } = state
  if (state.hasLeft || isPublicationDue(own, wall) || isDialingDue(dialing, wall)) return monotonic
  const wallUntil = Math.min(publicationDueAt(own), dialingDueAt(dialing), store.expiresAt())
  // The wall clock counts whole milliseconds, so it may be due a fraction earlier.
  const until = monotonic + wallUntil - wall - 1
  return Math.min(
    until,
    state.syncSchedule.dueAt,
    detectorIdleUntil(state.detector) ?? monotonic,
    directoryIdleUntil(state),
  )
}

/** Cached, because every tick needs it and the directory rarely changes. */
function directoryIdleUntil(state: MemberState): number {
  const { directory, directoryIdle } = state
  if (directoryIdle?.of === directory) return directoryIdle.until
  const until = directoryDueAt(directory)
  state.directoryIdle = { of: directory, until }
  return until
}
