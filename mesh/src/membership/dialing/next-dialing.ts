import { backoffMs } from '@muster/protocol/time/backoff.ts'
import { hashFraction, jittered } from '../../hash-fraction.ts'
import { type Step, withEntry, withoutEntry } from '../../state-machine.ts'
import type { PeerId } from '../../trust/membership.ts'
import {
  type Candidate,
  type DialingStart,
  type DialingState,
  freshCandidate,
  MAX_ADDRESSES,
  type RememberedPeer,
} from './dialing-state.ts'
import { rememberedPeers, seenAt } from './peer-exchange.ts'

/** Input of dialing. */
export type DialingEvent =
  /** A record or a connected peer named a peer and its addresses. */
  | { readonly type: 'learned'; readonly peer: PeerId; readonly addresses: readonly string[] }
  | { readonly type: 'connected'; readonly peer: PeerId }
  | { readonly type: 'disconnected'; readonly peer: PeerId }
  /** The route to a connected peer has changed between relayed and direct. */
  | { readonly type: 'routed'; readonly peer: PeerId; readonly isRelayed: boolean }
  | { readonly type: 'dial-failed'; readonly peer: PeerId }
  /** New list of rendezvous points; former ones stay as remembered peers. */
  | { readonly type: 'redefined'; readonly rendezvous: DialingStart['rendezvous'] }
  /** The peer left deliberately, or its machine is deleted. */
  | { readonly type: 'forgotten'; readonly peer: PeerId }
  /** About once a second. */
  | { readonly type: 'tick' }

/** Output of dialing. */
export type DialingEffect =
  /** Ends with `connected` or `dial-failed`, or with `routed` for a peer that is connected through a relay. */
  | { readonly type: 'dial'; readonly peer: PeerId; readonly addresses: readonly string[] }
  | { readonly type: 'persist'; readonly peers: readonly RememberedPeer[] }

type DialingStep = Step<DialingState, DialingEffect>

/**
 * Decides which peers to dial. Pure. With too few connections, it dials peers whose backoff has expired. Each round
 * also dials all rendezvous points and a few lost peers, so that a split cluster reconnects, and tries to upgrade
 * relayed connections, because the relay may disappear.
 *
 * @param now - epoch milliseconds
 */
export function nextDialing(state: DialingState, event: DialingEvent, now: number): DialingStep {
  switch (event.type) {
    case 'learned':
      return withoutEffects(onLearned(state, event.peer, event.addresses, now))
    case 'connected':
      return withoutEffects(onConnected(state, event.peer, now))
    case 'disconnected':
      return withoutEffects(onDisconnected(state, event.peer, now))
    case 'routed':
      return withoutEffects(onRouted(state, event.peer, event.isRelayed))
    case 'dial-failed':
      return withoutEffects(onDialFailed(state, event.peer, now))
    case 'redefined':
      return withoutEffects(onRedefined(state, event.rendezvous, now))
    case 'forgotten':
      return withoutEffects(onForgotten(state, event.peer))
    case 'tick':
      return onTick(state, now)
  }
}

function withoutEffects(state: DialingState): DialingStep {
  return { state, effects: [] }
}

function onLearned(state: DialingState, peer: PeerId, addresses: readonly string[], now: number): DialingState {
  if (peer === state.self) return state
  const known = state.candidates.get(peer)
  const kept = addresses.slice(0, MAX_ADDRESSES)
  if (known !== undefined && sameTexts(known.addresses, kept)) {
    const isFresh = now - seenAt(state, known) < state.options.persistMs
    return isFresh ? state : { ...state, candidates: withEntry(state.candidates, peer, { ...known, lastSeenAt: now }) }
  }
  const base = known ?? freshCandidate({ peer, addresses: kept }, now, now)
  const next: Candidate = { ...base, addresses: kept, lastSeenAt: now, retryAt: now }
  return evictOldest({ ...state, candidates: withEntry(state.candidates, peer, next), isChanged: true }, now)
}

function sameTexts(left: readonly string[], right: readonly string[]): boolean {
  return left.length === right.length && left.every((text, index) => text === right[index])
}

/** Above the limit, drops the peer seen longest ago; never a rendezvous point or a connected peer. */
function evictOldest(state: DialingState, now: number): DialingState {
  if (state.candidates.size <= state.options.maxPeers) return state
  let oldest: Candidate | undefined
  for (const [, one] of state.candidates) {
    const isUnused = !one.isRendezvous && !state.connected.has(one.peer)
    if (isUnused && (oldest === undefined || isOlder(one, oldest))) oldest = one
  }
  if (oldest === undefined || oldest.lastSeenAt > now) return state
  return { ...state, candidates: withoutEntry(state.candidates, oldest.peer) }
}

function isOlder(one: Candidate, other: Candidate): boolean {
  return one.lastSeenAt < other.lastSeenAt || (one.lastSeenAt === other.lastSeenAt && one.peer < other.peer)
}

function onConnected(state: DialingState, peer: PeerId, now: number): DialingState {
  const known = state.candidates.get(peer)
  const connected = new Set([...state.connected, peer])
  const dialing = without(state.dialing, peer)
  const base = known ?? freshCandidate({ peer, addresses: [] }, now, now)
  const candidate: Candidate = { ...base, lastSeenAt: now, isLost: false, failures: 0, retryAt: now }
  const candidates = withEntry(state.candidates, peer, candidate)
  return evictOldest({ ...state, connected, dialing, candidates, isChanged: true }, now)
}

function onDisconnected(state: DialingState, peer: PeerId, now: number): DialingState {
  if (!state.connected.has(peer)) return state
  const next = { ...state, connected: without(state.connected, peer), relayed: without(state.relayed, peer) }
  const known = state.candidates.get(peer)
  if (known === undefined) return next
  // Both ends lost the connection; with the same delay they would dial each other at the same moment.
  const retryAt = now + jittered(state.options.backoff.baseMs, 0.5, state.self, peer, state.rounds)
  return {
    ...next,
    // Earlier failures were attempts to upgrade to a direct connection.
    candidates: withEntry(state.candidates, peer, { ...known, lastSeenAt: now, isLost: true, failures: 0, retryAt }),
  }
}

function onRouted(state: DialingState, peer: PeerId, isRelayed: boolean): DialingState {
  if (!state.connected.has(peer)) return state
  if (isRelayed) return { ...state, relayed: new Set([...state.relayed, peer]) }
  return { ...state, relayed: without(state.relayed, peer), dialing: without(state.dialing, peer) }
}

function onDialFailed(state: DialingState, peer: PeerId, now: number): DialingState {
  if (!state.dialing.has(peer)) return state
  const next = { ...state, dialing: without(state.dialing, peer) }
  const known = state.candidates.get(peer)
  if (known === undefined) return next
  const failures = known.failures + 1
  return {
    ...next,
    candidates: withEntry(state.candidates, peer, { ...known, failures, retryAt: now + waitMs(state, known) }),
  }
}

/** Doubles from `baseMs` to `maxMs`, 20 % more or less. */
function waitMs(state: DialingState, candidate: Candidate): number {
  const { baseMs, maxMs } = state.options.backoff
  const full = backoffMs(candidate.failures, baseMs, maxMs)
  return jittered(full, 0.2, state.self, candidate.peer, candidate.failures)
}

function onRedefined(state: DialingState, rendezvous: DialingStart['rendezvous'], now: number): DialingState {
  const candidates = new Map([...state.candidates].map(([peer, one]) => [peer, { ...one, isRendezvous: false }]))
  for (const { peer, addresses } of rendezvous) {
    if (peer === state.self) continue
    const known = candidates.get(peer) ?? freshCandidate({ peer, addresses }, now, now)
    const kept = addresses.length > 0 ? addresses.slice(0, MAX_ADDRESSES) : known.addresses
    candidates.set(peer, { ...known, addresses: kept, lastSeenAt: now, isRendezvous: true, retryAt: now })
  }
  return { ...state, candidates, isChanged: true }
}

function onForgotten(state: DialingState, peer: PeerId): DialingState {
  const known = state.candidates.get(peer)
  if (known === undefined || known.isRendezvous) return state
  return { ...state, candidates: withoutEntry(state.candidates, peer), isChanged: true }
}

function without(set: ReadonlySet<PeerId>, peer: PeerId): ReadonlySet<PeerId> {
  if (!set.has(peer)) return set
  const next = new Set(set)
  next.delete(peer)
  return next
}

/** A tick now would have an effect. */
export function isDialingDue(state: DialingState, now: number): boolean {
  return isRoundDue(state, now) || missingConnections(state) > 0 || isSavingDue(state, now)
}

/** Time of the next tick with an effect, unless an event comes; assumes that a tick now has none. */
export function dialingDueAt({ nextRoundAt, isChanged, persistedAt, options }: DialingState): number {
  return isChanged ? Math.min(nextRoundAt, persistedAt + options.persistMs) : nextRoundAt
}

function isRoundDue({ nextRoundAt, options }: DialingState, now: number): boolean {
  // A wall clock that was set back must not delay the next round by hours.
  return now >= nextRoundAt || nextRoundAt - now > 2 * options.roundMs
}

/** Number of connections below the target that are not already being dialed. */
function missingConnections({ options, connected, dialing }: DialingState): number {
  return options.target - connected.size - dialing.size
}

function isSavingDue({ isChanged, persistedAt, options }: DialingState, now: number): boolean {
  return isChanged && now - persistedAt >= options.persistMs
}

function onTick(state: DialingState, now: number): DialingStep {
  const isRound = isRoundDue(state, now)
  const missing = missingConnections(state)
  if (!isRound && missing <= 0) return persist(state, now)
  const current = isRound ? beginRound(state, now) : state
  const free = current.options.maxDials - current.dialing.size
  const scheduled = isRound ? [...roundCandidates(current), ...relayedCandidates(current, now)] : []
  const due = missing > 0 ? dueCandidates(current, now).slice(0, missing) : []
  const chosen = [...new Set([...scheduled, ...due])].slice(0, Math.max(0, free))
  const dialed = dial(current, chosen, now)
  const saved = persist(dialed.state, now)
  return { state: saved.state, effects: [...dialed.effects, ...saved.effects] }
}

/** Starts a round: drops old peers and schedules the next round, with jitter so that members do not synchronize. */
function beginRound(state: DialingState, now: number): DialingState {
  const { keepMs, roundMs } = state.options
  let { candidates } = state
  for (const [peer, { isRendezvous, lastSeenAt }] of state.candidates) {
    const isOld = now - lastSeenAt > keepMs && !isRendezvous && !state.connected.has(peer)
    if (isOld) candidates = withoutEntry(candidates, peer)
  }
  const isChanged = state.isChanged || candidates.size < state.candidates.size
  const nextRoundAt = now + jittered(roundMs, 0.1, state.self, 'round', state.rounds)
  return { ...state, candidates, isChanged, rounds: state.rounds + 1, roundAt: now, nextRoundAt }
}

/** Peers that match and are neither connected nor being dialed. */
function dialable(state: DialingState, matches: (one: Candidate) => boolean): readonly Candidate[] {
  const found: Candidate[] = []
  for (const [, one] of state.candidates) {
    if (!matches(one) || one.addresses.length === 0) continue
    if (!state.connected.has(one.peer) && !state.dialing.has(one.peer)) found.push(one)
  }
  return found
}

/** Rendezvous points, then the lost peers whose last dial is oldest. */
function roundCandidates(state: DialingState): readonly Candidate[] {
  const ones = dialable(state, (one) => one.isRendezvous || one.isLost)
  const byTry = (left: Candidate, right: Candidate) =>
    left.triedAt - right.triedAt || rank(state, left) - rank(state, right)
  const lost = ones.filter((one) => one.isLost && !one.isRendezvous).toSorted(byTry)
  return [...ones.filter((one) => one.isRendezvous).toSorted(byTry), ...lost.slice(0, state.options.roundPeers)]
}

/** Relayed peers whose backoff is over, oldest dial first. */
function relayedCandidates({ relayed, dialing, candidates, options }: DialingState, now: number): readonly Candidate[] {
  return [...relayed]
    .flatMap((peer) => candidates.get(peer) ?? [])
    .filter((one) => one.addresses.length > 0 && now >= one.retryAt && !dialing.has(one.peer))
    .toSorted((left, right) => left.triedAt - right.triedAt)
    .slice(0, options.roundPeers)
}

/**
 * Peers whose backoff is over: rendezvous points first, then those with the fewest failures, in another order for each
 * member.
 */
function dueCandidates(state: DialingState, now: number): readonly Candidate[] {
  return dialable(state, (one) => now >= one.retryAt).toSorted(
    (left, right) =>
      Number(right.isRendezvous) - Number(left.isRendezvous) ||
      left.failures - right.failures ||
      rank(state, left) - rank(state, right),
  )
}

function rank(state: DialingState, candidate: Candidate): number {
  return hashFraction(state.self, candidate.peer)
}

function dial(state: DialingState, chosen: readonly Candidate[], now: number): DialingStep {
  if (chosen.length === 0) return withoutEffects(state)
  let { candidates } = state
  const dialing = new Set(state.dialing)
  for (const one of chosen) {
    candidates = withEntry(candidates, one.peer, { ...one, triedAt: now })
    dialing.add(one.peer)
  }
  return {
    state: { ...state, candidates, dialing },
    effects: chosen.map(({ peer, addresses }) => ({ type: 'dial', peer, addresses })),
  }
}

function persist(state: DialingState, now: number): DialingStep {
  if (!isSavingDue(state, now)) return withoutEffects(state)
  return {
    state: { ...state, isChanged: false, persistedAt: now },
    effects: [{ type: 'persist', peers: rememberedPeers(state) }],
  }
}
