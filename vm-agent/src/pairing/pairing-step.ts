import { backoffMs, withJitter } from '@muster/protocol/time/backoff.ts'
import { PIN_TTL_MS } from '@muster/protocol/wire/machines/pairings.ts'
import type { CallFailure, PairingEffect } from './pairing-events.ts'
import {
  FIRST_PAUSE_MS,
  FIRST_RETRY_MS,
  FORGOTTEN_AT_ONCE_WAIT_MS,
  type Guard,
  MAX_CLAIMS,
  MAX_PAUSE_MS,
  MAX_RETRY_MS,
  type Outage,
  PAUSE_MEMORY_MS,
  type PairingState,
  type PhaseState,
} from './pairing-state.ts'

/** A new state and the effects to run. */
export interface Step {
  readonly state: PairingState
  readonly effects: readonly PairingEffect[]
}

/** A state with a valid PIN. */
export type LiveState = PhaseState<'showing' | 'handshaking' | 'completing'>

/** Maximum delay that the coordinator may request. A longer one would make the machine look dead. */
const MAX_RETRY_AFTER_MS = 10 * 60_000
/** A PIN that is lost within this time of being issued counts as a coordinator failure. */
const USABLE_AFTER_MS = 10_000

/** A step without effects. */
export function stay(state: PairingState): Step {
  return { state, effects: [] }
}

/** Requests a PIN. `after` is the current outage if this is a retry. */
export function requestPin(guard: Guard, lastRequest: number, after?: Outage): Step {
  const request = lastRequest + 1
  return {
    state: { phase: 'requesting', guard, request, outage: after === undefined ? undefined : retrying(after) },
    effects: [{ type: 'request', request }],
  }
}

/** Counts another failure and schedules the retry. */
export function nextOutage(before: number, failure: Extract<CallFailure, { kind: 'problem' }>, at: number): Outage {
  const full = backoffMs(before, FIRST_RETRY_MS, MAX_RETRY_MS)
  const requested = Math.min(failure.problem.retryAfterMs ?? 0, MAX_RETRY_AFTER_MS)
  const waitMs = Math.max(withJitter(full, failure.spread, 0.25), requested)
  return { problem: failure.problem, failures: before + 1, retryAt: at + Math.round(waitMs) }
}

/** Marks an outage as being retried. */
export function retrying(outage: Outage): Outage {
  return { ...outage, retryAt: Number.POSITIVE_INFINITY }
}

/**
 * Ends a PIN and requests the next one, after a pause if someone may have been guessing.
 *
 * Any PIN that had a wrong attempt counts as burned, however it ends. Otherwise a coordinator could drop each PIN after
 * two guesses and avoid the pause.
 * @param isKnown - whether the coordinator still has the pairing and must revoke it
 */
export function replacePin(state: LiveState, at: number, isKnown: boolean): Step {
  const { live, guard, request } = state
  const effects: PairingEffect[] = []
  if (state.phase !== 'showing') effects.push({ type: 'drop-keys', claimId: state.claimant.claimId })
  effects.push({ type: 'close-mailbox' })
  if (isKnown) effects.push({ type: 'burn', pairingId: live.pairingId })

  if (live.wrongTries > 0 || live.endedClaims.length >= MAX_CLAIMS) {
    const burned = burn(guard, at)
    return { state: { phase: 'pausing', until: at + pauseMs(burned), guard: burned, request }, effects }
  }
  const livedMs = at - (live.expiresAt - PIN_TTL_MS)
  if (!isKnown && livedMs < USABLE_AFTER_MS) {
    const problem = { cause: 'server', detail: 'The coordinator lost a PIN that it had just issued.' } as const
    const outage = { problem, failures: 1, retryAt: at + FORGOTTEN_AT_ONCE_WAIT_MS }
    return { state: { phase: 'offline', outage, guard, request }, effects }
  }
  const next = requestPin(guard, request)
  return { state: next.state, effects: [...effects, ...next.effects] }
}

/** Returns the pause before the next PIN, based on the number of burned PINs. */
export function pauseMs(guard: Guard): number {
  return backoffMs(guard.burned - 1, FIRST_PAUSE_MS, MAX_PAUSE_MS)
}

function burn(guard: Guard, at: number): Guard {
  const isOld = at - guard.lastBurnedAt >= PAUSE_MEMORY_MS
  return { burned: isOld ? 1 : guard.burned + 1, lastBurnedAt: at }
}
