import { backoffMs, withJitter } from '@muster/protocol/time/backoff.ts'
import type { Membership } from './membership.ts'
import type { RefusalCause } from './refusals.ts'

/** Fraction of a certificate's lifetime after which it is renewed. */
const RENEW_AFTER = 2 / 3
/** Jitter as a fraction of the lifetime, so that machines that booted together do not renew together. */
const SPREAD = 0.1
const FIRST_RETRY_MS = 5000
const MAX_RETRY_MS = 10 * 60_000

/** Causes for which a retry is pointless. */
const FINAL: ReadonlySet<RefusalCause> = new Set<RefusalCause>([
  'certificate-forged',
  'certificate-revoked',
  'slot-superseded',
  'duplicate-slot',
])

type Term = Pick<Membership, 'issuedAt' | 'expiresAt'>

/**
 * State of the renewal of this node's certificate.
 *
 * ```
 * idle ──2/3 of the lifetime──► requesting ──renewed──► idle
 * requesting ──failed──► waiting ──time──► requesting
 * requesting ──permanently refused──► ended
 * ```
 * `hasLapsed`: the certificate has expired. Requests continue, as the issuer also renews expired certificates for a while.
 */
export type RenewalState =
  | { readonly phase: 'idle'; readonly expiresAt: number; readonly renewAt: number }
  | { readonly phase: 'requesting'; readonly expiresAt: number; readonly failures: number; readonly hasLapsed: boolean }
  | {
      readonly phase: 'waiting'
      readonly expiresAt: number
      readonly failures: number
      readonly retryAt: number
      readonly hasLapsed: boolean
    }
  | { readonly phase: 'ended'; readonly cause: RefusalCause }

/** `time` is due at `renewalDueAt`. */
export type RenewalEvent =
  | { readonly type: 'time' }
  | { readonly type: 'renewed'; readonly term: Term }
  | { readonly type: 'failed' }
  | { readonly type: 'refused'; readonly cause: RefusalCause }

/**
 * `request` send a renewal request · `lapsed` the membership has expired · `restored` it is valid again · `ended`
 * renewal was permanently refused
 */
export type RenewalEffect = 'request' | 'lapsed' | 'restored' | 'ended'

/** The new state and the effects to perform. */
export interface RenewalStep {
  readonly state: RenewalState
  readonly effects: readonly RenewalEffect[]
}

/** Returns the state for a new certificate. @param fraction - a random number from 0 up to 1, for jitter */
export function startRenewal(term: Term, fraction: number): RenewalState {
  const ttlMs = term.expiresAt - term.issuedAt
  const renewAt = term.issuedAt + Math.round(ttlMs * (RENEW_AFTER + SPREAD * (fraction - 0.5)))
  return { phase: 'idle', expiresAt: term.expiresAt, renewAt }
}

/** Returns the next state. @param fraction - a random number from 0 up to 1, for jitter */
export function nextRenewal(state: RenewalState, event: RenewalEvent, now: number, fraction: number): RenewalStep {
  if (state.phase === 'ended') return { state, effects: [] }
  switch (event.type) {
    case 'time':
      return afterTime(state, now)
    case 'renewed':
      return {
        state: startRenewal(event.term, fraction),
        effects: state.phase !== 'idle' && state.hasLapsed ? ['restored'] : [],
      }
    case 'refused':
      if (FINAL.has(event.cause)) return { state: { phase: 'ended', cause: event.cause }, effects: ['ended'] }
      return afterFailure(state, now, fraction)
    case 'failed':
      return afterFailure(state, now, fraction)
  }
}

/** Returns the time of the next `time` event; infinite if there is none. */
export function renewalDueAt(state: RenewalState): number {
  switch (state.phase) {
    case 'idle':
      return state.renewAt
    case 'requesting':
      return state.hasLapsed ? Number.POSITIVE_INFINITY : state.expiresAt
    case 'waiting':
      return state.hasLapsed ? state.retryAt : Math.min(state.retryAt, state.expiresAt)
    case 'ended':
      return Number.POSITIVE_INFINITY
  }
}

type Living = Exclude<RenewalState, { readonly phase: 'ended' }>

function afterTime(state: Living, now: number): RenewalStep {
  const wasLapsed = state.phase !== 'idle' && state.hasLapsed
  const hasLapsed = wasLapsed || now >= state.expiresAt
  const lapsed: readonly RenewalEffect[] = hasLapsed && !wasLapsed ? ['lapsed'] : []
  switch (state.phase) {
    case 'idle':
      if (now < state.renewAt) return { state, effects: [] }
      return { state: requesting(state.expiresAt, 0, hasLapsed), effects: [...lapsed, 'request'] }
    case 'waiting':
      if (now < state.retryAt) return { state: { ...state, hasLapsed }, effects: lapsed }
      return { state: requesting(state.expiresAt, state.failures, hasLapsed), effects: [...lapsed, 'request'] }
    case 'requesting':
      return { state: { ...state, hasLapsed }, effects: lapsed }
  }
}

function afterFailure(state: Living, now: number, fraction: number): RenewalStep {
  if (state.phase !== 'requesting') return { state, effects: [] }
  const fullMs = backoffMs(state.failures, FIRST_RETRY_MS, MAX_RETRY_MS)
  const retryAt = now + withJitter(fullMs, fraction)
  const { expiresAt, hasLapsed } = state
  return { state: { phase: 'waiting', expiresAt, hasLapsed, failures: state.failures + 1, retryAt }, effects: [] }
}

function requesting(expiresAt: number, failures: number, hasLapsed: boolean): RenewalState {
  return { phase: 'requesting', expiresAt, failures, hasLapsed }
}
