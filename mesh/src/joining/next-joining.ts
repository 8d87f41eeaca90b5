import { backoffMs, withJitter } from '@muster/protocol/time/backoff.ts'
import type { Step } from '../state-machine.ts'
import { nextRenewal, type RenewalState, renewalDueAt, startRenewal } from '../trust/certificate-renewal.ts'
import type { Membership } from '../trust/membership.ts'
import type { RefusalCause } from '../trust/refusals.ts'
import { formatRefusal } from './format-refusal.ts'
import type { JoiningPhase } from './joining.ts'

const FIRST_RETRY_MS = 2000
/** Maximum retry delay. It is short because a booting machine may be waiting for an agent to restart. */
const MAX_RETRY_MS = 60_000
/** Upper limit for any wait, regardless of the issuer's response or clock jumps. */
export const MAX_WAIT_MS = 60 * 60_000

/** Causes for which the same token will never be accepted. */
const FINAL: ReadonlySet<RefusalCause> = new Set<RefusalCause>([
  'certificate-revoked',
  'duplicate-slot',
  'slot-superseded',
  'token-expired',
  'token-other-cluster',
  'token-unknown',
  'token-used',
])

/** Validity of a certificate. */
export type Validity = Pick<Membership, 'issuedAt' | 'expiresAt'>

/**
 * State of joining and staying in a cluster.
 *
 * ```
 * start ──token──► requesting ──admitted──► certified ──► (renewal, see trust/renewal.ts)
 * start ──stored certificate──► certified
 * requesting ──failed──► waiting ──time──► requesting
 * requesting ──permanently refused──► ended, or certified if an expired certificate can be renewed
 * certified ──permanently refused──► ended, or requesting if a token is left
 * ```
 * `problem` is a one-line message about a current problem.
 */
export type JoiningState =
  | {
      readonly phase: 'requesting'
      readonly failures: number
      /** Validity of an expired certificate, which is renewed if the token is refused. */
      readonly expired: Validity | undefined
      readonly problem: string | undefined
    }
  | {
      readonly phase: 'waiting'
      readonly failures: number
      readonly retryAt: number
      readonly expired: Validity | undefined
      readonly problem: string | undefined
    }
  | {
      readonly phase: 'certified'
      readonly renewal: RenewalState
      /** Whether a token remains as a fallback if the renewal is permanently refused. */
      readonly hasToken: boolean
      readonly problem: string | undefined
    }
  | { readonly phase: 'ended'; readonly cause: RefusalCause }

/** Input of joining; `time` is due at `joiningDueAt`. */
export type JoiningEvent =
  | { readonly type: 'time' }
  | { readonly type: 'admitted'; readonly validity: Validity }
  | { readonly type: 'failed'; readonly problem: string }
  | { readonly type: 'refused'; readonly cause: RefusalCause; readonly retryAfterMs?: number }

/** The next request: with the token, or for a renewal. Its result is the next event except `time`. */
export type JoiningEffect = 'join' | 'renew'

export type JoiningStep = Step<JoiningState, JoiningEffect>

/** Start values of joining. */
export interface JoiningStart {
  /** Validity of the stored certificate. */
  readonly validity: Validity | undefined
  readonly hasToken: boolean
  /** Reason why a stored certificate cannot be used. @default no-certificate */
  readonly cause?: RefusalCause
}

/**
 * Returns the first step. A node with a valid certificate is a member without any request. With an expired one, the
 * token is tried first, then a renewal.
 *
 * @param fraction - a random number in [0, 1), for jitter
 */
export function startJoining(start: JoiningStart, now: number, fraction: number): JoiningStep {
  const { validity, hasToken, cause = 'no-certificate' } = start
  if (hasToken && (validity === undefined || validity.expiresAt <= now)) return requestWithToken(validity)
  if (validity === undefined) return { state: { phase: 'ended', cause }, effects: [] }
  return afterRenewal(certified(validity, hasToken, fraction), { type: 'time' }, now, fraction)
}

/** Returns the next step. @param fraction - a random number in [0, 1), for jitter */
export function nextJoining(state: JoiningState, event: JoiningEvent, now: number, fraction: number): JoiningStep {
  switch (state.phase) {
    case 'ended':
      return { state, effects: [] }
    case 'certified':
      return afterRenewal(state, event, now, fraction)
    case 'waiting':
      if (event.type !== 'time' || !isDue(state.retryAt, now)) return { state, effects: [] }
      return { state: { ...state, phase: 'requesting' }, effects: ['join'] }
    case 'requesting':
      return afterRequest(state, event, now, fraction)
  }
}

/** Time of the next `time` event; infinite when none is due. */
export function joiningDueAt(state: JoiningState): number {
  switch (state.phase) {
    case 'waiting':
      return state.retryAt
    case 'certified':
      return renewalDueAt(state.renewal)
    default:
      return Number.POSITIVE_INFINITY
  }
}

type Requesting = Extract<JoiningState, { readonly phase: 'requesting' }>
type Certified = Extract<JoiningState, { readonly phase: 'certified' }>

function requestWithToken(expired: Validity | undefined): JoiningStep {
  return { state: { phase: 'requesting', failures: 0, expired, problem: undefined }, effects: ['join'] }
}

function certified(validity: Validity, hasToken: boolean, fraction: number): Certified {
  return { phase: 'certified', renewal: startRenewal(validity, fraction), hasToken, problem: undefined }
}

function afterRequest(state: Requesting, event: JoiningEvent, now: number, fraction: number): JoiningStep {
  const { failures, expired } = state
  const wait = (problem: string, leastMs: number): JoiningStep => {
    const delayMs = backoffMs(failures, FIRST_RETRY_MS, MAX_RETRY_MS)
    const waitMs = Math.max(withJitter(delayMs, fraction), Math.min(leastMs, MAX_WAIT_MS))
    return {
      state: { phase: 'waiting', failures: failures + 1, retryAt: now + waitMs, expired, problem },
      effects: [],
    }
  }
  switch (event.type) {
    case 'time':
      return { state, effects: [] }
    case 'admitted':
      return { state: certified(event.validity, false, fraction), effects: [] }
    case 'failed':
      return wait(event.problem, 0)
    case 'refused':
      if (!FINAL.has(event.cause)) return wait(formatRefusal(event.cause), event.retryAfterMs ?? 0)
      if (expired === undefined) return { state: { phase: 'ended', cause: event.cause }, effects: [] }
      return afterRenewal(certified(expired, false, fraction), { type: 'time' }, now, fraction)
  }
}

function afterRenewal(before: Certified, event: JoiningEvent, now: number, fraction: number): JoiningStep {
  if (event.type === 'admitted') return { state: certified(event.validity, false, fraction), effects: [] }
  const { state: renewal, effects } = nextRenewal(woken(before.renewal, now), event, now, fraction)
  const needsToken = renewal.phase === 'ended' || (event.type === 'refused' && event.cause === 'certificate-expired')
  if (before.hasToken && needsToken) return requestWithToken(undefined)
  if (renewal.phase === 'ended') return { state: { phase: 'ended', cause: renewal.cause }, effects: [] }
  const state = { ...before, renewal: postponed(renewal, event, now), problem: problemAfter(before, event) }
  return { state, effects: effects.includes('request') ? ['renew'] : [] }
}

function problemAfter(before: Certified, event: JoiningEvent): string | undefined {
  if (event.type === 'failed') return event.problem
  return event.type === 'refused' ? formatRefusal(event.cause) : before.problem
}

/** Honors an issuer's retry-after if it is longer than the backoff. */
function postponed(renewal: RenewalState, event: JoiningEvent, now: number): RenewalState {
  if (renewal.phase !== 'waiting' || event.type !== 'refused' || event.retryAfterMs === undefined) return renewal
  return { ...renewal, retryAt: Math.max(renewal.retryAt, now + Math.min(event.retryAfterMs, MAX_WAIT_MS)) }
}

/** An implausibly long wait: the clock was set back meanwhile. */
function woken(renewal: RenewalState, now: number): RenewalState {
  return renewal.phase === 'waiting' && isDue(renewal.retryAt, now) ? { ...renewal, retryAt: now } : renewal
}

function isDue(at: number, now: number): boolean {
  return now >= at || at - now > 2 * MAX_WAIT_MS
}

/** The state as programs and people see it. */
export function phaseOf(state: JoiningState): JoiningPhase {
  switch (state.phase) {
    case 'ended':
      return { phase: 'refused', cause: state.cause, problem: formatRefusal(state.cause) }
    case 'certified': {
      const { renewal, problem } = state
      const hasLapsed = renewal.phase !== 'idle' && renewal.phase !== 'ended' && renewal.hasLapsed
      return { phase: hasLapsed ? 'lapsed' : 'member', problem }
    }
    default:
      return { phase: state.expired === undefined ? 'joining' : 'lapsed', problem: state.problem }
  }
}
