import { PIN_TTL_MS } from '@muster/protocol/wire/machines/pairings.ts'
import {
  onBadMessage,
  onCompleted,
  onCompleteFailed,
  onHandshakeEnded,
  onIntroduced,
  onPolled,
  onPollFailed,
  rejectClaim,
} from './next-claim.ts'
import type { EventOf, PairingEvent } from './pairing-events.ts'
import { outageOf, type PairingState, type PhaseState } from './pairing-state.ts'
import { nextOutage, replacePin, requestPin, retrying, type Step, stay } from './pairing-step.ts'

/** How long after its PIN expires a proven claim is still retried against an unreachable coordinator. */
const COMPLETION_TIMEOUT_MS = 5 * 60_000

/**
 * The pairing state machine: maps a state and an event to the next state and effects. It never throws; an unexpected
 * event (a late response, a message out of order) is ignored or ends the claim. See `next-pairing.dot` for a diagram.
 */
export function nextPairing(state: PairingState, event: PairingEvent): Step {
  switch (event.type) {
    case 'start':
      return state.phase === 'unpaired' ? requestPin(state.guard, state.request) : stay(state)
    case 'tick':
      return onTick(state, event.at)
    case 'issued':
      return onIssued(state, event)
    case 'request-failed':
      return onRequestFailed(state, event)
    case 'polled':
      return onPolled(state, event)
    case 'poll-failed':
      return onPollFailed(state, event)
    case 'handshake-ended':
      return onHandshakeEnded(state, event)
    case 'completed':
      return onCompleted(state, event)
    case 'complete-failed':
      return onCompleteFailed(state, event)
    case 'introduced':
      return onIntroduced(state, event)
    case 'bad-message':
      return onBadMessage(state, event)
    case 'network-changed':
      return onNetworkChanged(state, event.at)
    case 'membership':
      return event.isMember ? onJoining(state, event.at) : onLeft(state)
    case 'renew':
      return onRenew(state, event.at)
    case 'forgotten':
      return onForgotten(state)
  }
}

function onIssued(state: PairingState, event: EventOf<'issued'>): Step {
  const { at, pairingId, pin, verificationUrl } = event
  if (state.phase !== 'requesting' || state.request !== event.request) return stay(state)
  const { guard, request } = state
  // On the monotonic clock: the wall clock may be wrong.
  const expiresAt = at + PIN_TTL_MS
  const live = { pairingId, pin, expiresAt, verificationUrl, wrongTries: 0, endedClaims: [] }
  return {
    state: { phase: 'showing', live, outage: undefined, guard, request },
    effects: [{ type: 'poll', pairingId, isProbe: false }],
  }
}

function onRequestFailed(state: PairingState, event: EventOf<'request-failed'>): Step {
  if (state.phase !== 'requesting' || state.request !== event.request) return stay(state)
  const { guard, request } = state
  const problem = { cause: 'not-muster', detail: 'There is no pairing service at this address.' } as const
  const failure = event.failure.kind === 'gone' ? ({ kind: 'problem', problem, spread: 0.5 } as const) : event.failure
  return stay({ phase: 'offline', outage: nextOutage(state.outage?.failures ?? 0, failure, event.at), guard, request })
}

function onTick(state: PairingState, at: number): Step {
  switch (state.phase) {
    case 'offline':
      return at < state.outage.retryAt ? stay(state) : requestPin(state.guard, state.request, state.outage)
    case 'pausing':
      return at < state.until ? stay(state) : requestPin(state.guard, state.request)
    case 'showing':
      return at < state.live.expiresAt ? probe(state, at) : replacePin(state, at, true)
    case 'handshaking':
      return at < state.deadline ? probe(state, at) : rejectClaim(state, at, 'protocol')
    case 'completing':
      return completeAgain(state, at)
    default:
      return stay(state)
  }
}

/**
 * Retries immediately and resets the backoff, since DNS and routes may appear shortly after the address. A delay that
 * the coordinator requested is still honored.
 */
function onNetworkChanged(state: PairingState, at: number): Step {
  const outage = outageOf(state)
  if (outage === undefined || outage.problem.retryAfterMs !== undefined) return stay(state)
  const now = { ...outage, failures: 0, retryAt: at }
  return 'outage' in state && state.phase !== 'requesting' ? onTick({ ...state, outage: now }, at) : stay(state)
}

/** After an outage, polls without waiting, so that the console recovers quickly. */
function probe(state: PhaseState<'showing' | 'handshaking'>, at: number): Step {
  if (state.outage === undefined || at < state.outage.retryAt) return stay(state)
  return {
    state: { ...state, outage: retrying(state.outage) },
    effects: [{ type: 'poll', pairingId: state.live.pairingId, isProbe: true }],
  }
}

function completeAgain(state: PhaseState<'completing'>, at: number): Step {
  if (state.outage === undefined || at < state.outage.retryAt) return stay(state)
  if (at >= state.live.expiresAt + COMPLETION_TIMEOUT_MS) return replacePin(state, at, true)
  const { live, claimant } = state
  return {
    state: { ...state, outage: retrying(state.outage) },
    effects: [{ type: 'complete', pairingId: live.pairingId, claimId: claimant.claimId }],
  }
}

function onRenew(state: PairingState, at: number): Step {
  switch (state.phase) {
    case 'showing':
    case 'handshaking':
    case 'completing':
      return replacePin(state, at, true)
    case 'offline':
      return requestPin(state.guard, state.request, state.outage)
    case 'member':
      return requestPin(state.guard, state.request)
    case 'paired':
    case 'forgotten': {
      const next = requestPin({ burned: 0, lastBurnedAt: 0 }, state.request)
      return { state: next.state, effects: [{ type: 'forget' }, ...next.effects] }
    }
    case 'unpaired':
    case 'requesting':
    case 'pausing':
      // A new PIN is already coming, and no one may skip the pause after wrong guesses.
      return stay(state)
  }
}

/**
 * Revokes the PIN when the machine joins a cluster, or anyone who can read its console could claim it. Root can still
 * request one.
 */
function onJoining(state: PairingState, at: number): Step {
  switch (state.phase) {
    case 'showing':
    case 'handshaking':
    case 'completing': {
      const { state: next, effects } = replacePin(state, at, true)
      const guard = 'guard' in next ? next.guard : state.guard
      const kept = effects.filter(({ type }) => type !== 'request')
      return { state: { phase: 'member', guard, request: state.request + 1 }, effects: kept }
    }
    case 'unpaired':
    case 'requesting':
    case 'offline':
    case 'pausing':
      // Incrementing the request number invalidates any response in flight.
      return stay({ phase: 'member', guard: state.guard, request: state.request + 1 })
    case 'member':
    case 'paired':
    case 'forgotten':
      return stay(state)
  }
}

function onLeft(state: PairingState): Step {
  return state.phase === 'member' ? requestPin(state.guard, state.request) : stay(state)
}

function onForgotten(state: PairingState): Step {
  if (state.phase !== 'paired') return stay(state)
  return stay({ phase: 'forgotten', machine: state.machine, request: state.request })
}
