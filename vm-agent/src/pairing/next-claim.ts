import type { EventOf, PairingEffect } from './pairing-events.ts'
import {
  type Claimant,
  HANDSHAKE_TIMEOUT_MS,
  type LivePin,
  MAX_CLAIMS,
  MAX_WRONG_TRIES,
  type PairingState,
  type PhaseState,
} from './pairing-state.ts'
import { nextOutage, replacePin, type Step, stay } from './pairing-step.ts'

type InUse = PhaseState<'showing' | 'handshaking'>

/** Handles a mailbox response. */
export function onPolled(state: PairingState, event: EventOf<'polled'>): Step {
  // While completing, only the response to the completion request matters.
  if (state.phase !== 'showing' && state.phase !== 'handshaking') return stay(state)
  return state.live.pairingId === event.pairingId ? onMailbox(state, event) : stay(state)
}

function onMailbox(state: InUse, event: EventOf<'polled'>): Step {
  const poll = { type: 'poll', pairingId: event.pairingId, isProbe: false } as const
  switch (event.mailbox) {
    case 'waiting':
      return withPoll(state.phase === 'handshaking' ? endClaim(state, event.at) : backToShowing(state), poll)
    case 'claimed':
      return withPoll(onClaimed(state, event), poll)
    case 'completed':
    case 'burned':
    case 'expired':
      return replacePin(state, event.at, false)
  }
}

function onClaimed(state: InUse, event: EventOf<'polled'>): Step {
  const { claimant, at } = event
  const current = state.phase === 'handshaking' ? state.claimant.claimId : undefined
  const isNewClaim = claimant !== undefined && claimant.claimId !== current
  if (!isNewClaim || state.live.endedClaims.includes(claimant.claimId)) return stay({ ...state, outage: undefined })
  if (state.phase === 'showing') return beginHandshake(state, claimant, at)
  const ended = endClaim(state, at)
  if (ended.state.phase !== 'showing') return ended
  const begun = beginHandshake(ended.state, claimant, at)
  return { state: begun.state, effects: [...ended.effects, ...begun.effects] }
}

function beginHandshake(state: InUse, claimant: Claimant, at: number): Step {
  const { live, guard, request } = state
  return {
    state: {
      phase: 'handshaking',
      live,
      claimant,
      isProven: false,
      deadline: at + HANDSHAKE_TIMEOUT_MS,
      guard,
      request,
      outage: undefined,
    },
    effects: [{ type: 'begin-handshake', pairingId: live.pairingId, claimant }],
  }
}

/** Ends the current claim without success. */
function endClaim(state: PhaseState<'handshaking'>, at: number, wrongTries = 0): Step {
  const { claimant, live, guard, request } = state
  const spent: LivePin = {
    ...live,
    wrongTries: live.wrongTries + wrongTries,
    endedClaims: [...live.endedClaims, claimant.claimId],
  }
  const isSpent = spent.wrongTries >= MAX_WRONG_TRIES || spent.endedClaims.length >= MAX_CLAIMS
  if (isSpent || at >= live.expiresAt) return replacePin({ ...state, live: spent }, at, true)
  return {
    state: { phase: 'showing', live: spent, outage: undefined, guard, request },
    effects: [{ type: 'drop-keys', claimId: claimant.claimId }],
  }
}

function backToShowing(state: PhaseState<'showing'>): Step {
  return stay({ ...state, outage: undefined })
}

/** Keeps polling as long as the PIN is valid. */
function withPoll(step: Step, poll: Extract<PairingEffect, { type: 'poll' }>): Step {
  const isAlive = step.state.phase === 'showing' || step.state.phase === 'handshaking'
  return isAlive ? { state: step.state, effects: [...step.effects, poll] } : step
}

/** Handles a failed poll, or a mailbox that no longer exists. */
export function onPollFailed(state: PairingState, event: EventOf<'poll-failed'>): Step {
  const { failure, at } = event
  if (state.phase !== 'showing' && state.phase !== 'handshaking') return stay(state)
  if (state.live.pairingId !== event.pairingId) return stay(state)
  if (failure.kind === 'gone') return replacePin(state, at, false)
  return stay({ ...state, outage: nextOutage(state.outage?.failures ?? 0, failure, at) })
}

/** Handles the result of the key exchange. */
export function onHandshakeEnded(state: PairingState, event: EventOf<'handshake-ended'>): Step {
  if (state.phase !== 'handshaking' || state.claimant.claimId !== event.claimId) return stay(state)
  if (event.outcome === 'confirmed') return stay({ ...state, isProven: true })
  return rejectClaim(state, event.at, event.outcome)
}

/** Handles the claimant's keyring, after which the new owner can be reported to the coordinator. */
export function onIntroduced(state: PairingState, event: EventOf<'introduced'>): Step {
  if (state.phase !== 'handshaking' || state.claimant.claimId !== event.claimId) return stay(state)
  const { live, claimant, guard, request } = state
  const { keyring, at } = event
  // The keyring must belong to the claimant and come after the proof of the PIN.
  if (!state.isProven || keyring.accountId !== claimant.accountId) return rejectClaim(state, at, 'protocol')
  return {
    state: { phase: 'completing', live, claimant, keyring, outage: undefined, guard, request },
    effects: [{ type: 'close-mailbox' }, { type: 'complete', pairingId: live.pairingId, claimId: claimant.claimId }],
  }
}

/** Handles an invalid message from the claimant. */
export function onBadMessage(state: PairingState, { claimId, at }: EventOf<'bad-message'>): Step {
  const isCurrent = state.phase === 'handshaking' && state.claimant.claimId === claimId
  return isCurrent ? rejectClaim(state, at, 'protocol') : stay(state)
}

/** Ends the claim and reports its failure to the coordinator. */
export function rejectClaim(state: PhaseState<'handshaking'>, at: number, reason: 'wrong-pin' | 'protocol'): Step {
  const { live, claimant } = state
  const step = endClaim(state, at, reason === 'wrong-pin' ? 1 : 0)
  const reject = { type: 'reject', pairingId: live.pairingId, claimId: claimant.claimId, reason } as const
  return { state: step.state, effects: [reject, ...step.effects] }
}

/** Handles the coordinator's confirmation of the new owner. */
export function onCompleted(state: PairingState, event: EventOf<'completed'>): Step {
  if (state.phase !== 'completing' || state.claimant.claimId !== event.claimId) return stay(state)
  const { claimant, keyring, request } = state
  const { machine } = event
  return {
    state: { phase: 'paired', machine, request },
    effects: [{ type: 'remember', claimId: claimant.claimId, machine, keyring }],
  }
}

/** Handles a failed completion request: the coordinator is unreachable or no longer knows the claim. */
export function onCompleteFailed(state: PairingState, event: EventOf<'complete-failed'>): Step {
  if (state.phase !== 'completing' || state.claimant.claimId !== event.claimId) return stay(state)
  if (event.failure.kind === 'gone') return replacePin(state, event.at, false)
  return stay({ ...state, outage: nextOutage(state.outage?.failures ?? 0, event.failure, event.at) })
}
