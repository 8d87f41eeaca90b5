import { hashFraction } from '../../hash-fraction.ts'
import { type Step, withEntry, withoutEntry } from '../../state-machine.ts'
import type { PeerId } from '../../trust/membership.ts'
import type { DetectorEffect } from './detector-events.ts'
import { type DetectorState, type MemberStatus, type PeerState, scaled } from './detector-state.ts'
import { remainingSuspicionMs, suspectedSince } from './suspicion.ts'

type DetectorStep = Step<DetectorState, DetectorEffect>

/** Time at which a member with two or more suspicions may be declared gone. */
export function goneAt(state: DetectorState, peer: PeerState): number | undefined {
  const since = suspectedSince(peer.suspicions)
  if (since === undefined || peer.suspicions.size < 2) return undefined
  const waitMs = scaled(state, remainingSuspicionMs(peer.suspicions.size - 1, 0, state.options.suspicion))
  // Refutations reach only nodes that follow the member's records; the others wait twice as long.
  return since + (peer.isFollowed ? waitMs : 2 * waitMs)
}

/**
 * Time at which this node should probe a suspected member itself, so that it has a result by `goneAt`; undefined when
 * it has one, or needs none.
 */
export function verifyAt(state: DetectorState, id: PeerId, peer: PeerState): number | undefined {
  const { trustedSuspicions, verificationTimeoutMs } = state.options
  if (peer.hasFailedVerification || peer.suspicions.size >= trustedSuspicions) return undefined
  const at = goneAt(state, peer)
  return at === undefined ? verifyLoneSuspicionAt(state, id, peer) : at - scaled(state, verificationTimeoutMs)
}

/**
 * A lone suspicion is verified too: after a split, no other node of a small rest may have had a connection to the other
 * side, and records live for minutes.
 */
function verifyLoneSuspicionAt(state: DetectorState, id: PeerId, peer: PeerState): number | undefined {
  const since = suspectedSince(peer.suspicions)
  if (since === undefined || !peer.isFollowed || peer.suspicions.has(state.self)) return undefined
  return since + scaled(state, state.options.loneSuspicionMs) * (1 + hashFraction(state.self, id))
}

/** Status by the evidence, not considering that this node may be isolated. */
function statusByEvidence(state: DetectorState, id: PeerId, peer: PeerState, now: number): MemberStatus {
  if (peer.hasLeft) return 'left'
  const isConnected = state.connected.has(id)
  // An open connection outweighs suspicions: libp2p pings it.
  if (isConnected) return peer.suspicions.size > 0 ? 'suspect' : 'alive'
  if (now >= peer.expiresAt) return 'gone'
  const at = goneAt(state, peer)
  if (at !== undefined && now >= at && verifyAt(state, id, peer) === undefined) return 'gone'
  return peer.suspicions.size > 0 ? 'suspect' : 'alive'
}

/**
 * Updates the status of one member and reports a change. A member whose records do not arrive by a topic is forgotten
 * when they expire, not declared gone.
 */
export function updateStatus(state: DetectorState, id: PeerId, now: number): DetectorStep {
  const peer = state.peers.get(id)
  if (peer === undefined) return { state, effects: [] }
  if (!peer.isFollowed && now >= peer.expiresAt && !state.connected.has(id)) return forget(state, id)
  const found = statusByEvidence(state, id, peer, now)
  const isNewlyGone = found === 'gone' && peer.status !== 'gone'
  const isIsolated = isNewlyGone && isIsolatedFrom(state, peer.cloud, now)
  const to = isIsolated ? 'suspect' : found
  if (to === peer.status) return { state, effects: [] }
  return {
    state: { ...state, peers: withEntry(state.peers, id, { ...peer, status: to, statusSince: now }) },
    effects: [{ type: 'status-changed', peer: id, from: peer.status, to }],
  }
}

/** Whether too many members of that cloud, or of this node's cloud, appear lost. */
function isIsolatedFrom(state: DetectorState, cloud: string, now: number): boolean {
  if (state.isolatedFrom.has(cloud) || state.isolatedFrom.has(state.cloud)) return true
  const counts = countLost(state, now)
  return seemsIsolated(state, counts.get(cloud)) || seemsIsolated(state, counts.get(state.cloud))
}

/** Forgets a member. */
export function forget(state: DetectorState, id: PeerId): DetectorStep {
  const peer = state.peers.get(id)
  if (peer === undefined) return { state, effects: [] }
  return {
    state: { ...state, peers: withoutEntry(state.peers, id) },
    effects: [{ type: 'status-changed', peer: id, from: peer.status, to: undefined }],
  }
}

interface Count {
  lost: number
  of: number
}

/**
 * Checks for each cloud whether this node is isolated from it, before any member is declared gone: more than
 * `isolationShare` and more than `isolationCount` of its members appear lost within one window. Members that were
 * silent for two thirds of their lifetime count as lost, so that isolation is noticed before the first record expires.
 */
export function checkIsolation(state: DetectorState, now: number): DetectorStep {
  const isolatedFrom = new Set<string>()
  const effects: DetectorEffect[] = []
  for (const [cloud, count] of countLost(state, now)) {
    if (!seemsIsolated(state, count)) continue
    isolatedFrom.add(cloud)
    if (!state.isolatedFrom.has(cloud)) effects.push({ type: 'isolated', cloud, ...count })
  }
  for (const cloud of state.isolatedFrom) if (!isolatedFrom.has(cloud)) effects.push({ type: 'recovered', cloud })
  return effects.length === 0 ? { state, effects } : { state: { ...state, isolatedFrom }, effects }
}

function seemsIsolated({ options }: DetectorState, count: Count | undefined): boolean {
  return count !== undefined && count.lost > options.isolationCount && count.lost > options.isolationShare * count.of
}

function countLost(state: DetectorState, now: number): ReadonlyMap<string, Count> {
  const counts = new Map<string, Count>()
  for (const [id, peer] of state.peers) {
    const isOld = peer.status === 'gone' && now - peer.statusSince > state.options.isolationWindowMs
    if (peer.hasLeft || isOld || !(peer.isFollowed || state.connected.has(id))) continue
    const count = counts.get(peer.cloud) ?? { lost: 0, of: 0 }
    count.of += 1
    if (seemsLost(state, id, peer, now)) count.lost += 1
    counts.set(peer.cloud, count)
  }
  return counts
}

function seemsLost(state: DetectorState, id: PeerId, peer: PeerState, now: number): boolean {
  if (state.connected.has(id)) return false
  if (peer.status === 'gone' || peer.suspicions.size > 0) return true
  return isSilent(peer, now)
}

/** Expiry of a member that shows a sign of life now. */
export function extendedExpiry(peer: PeerState, now: number): number {
  return Math.max(peer.expiresAt, now + (peer.expiresAt - peer.lastSeenAt))
}

/** Two thirds of the lifetime passed without a sign of life. */
export function isSilent(peer: PeerState, now: number): boolean {
  return now - peer.lastSeenAt > ((peer.expiresAt - peer.lastSeenAt) * 2) / 3
}

/** Time of the next probe of, or decision about, a suspected member. An open probe has its own deadline. */
function decisionAt(state: DetectorState, id: PeerId, peer: PeerState): number | undefined {
  const verification = verifyAt(state, id, peer)
  if (verification === undefined) return goneAt(state, peer)
  return peer.probe === undefined ? verification : undefined
}

/**
 * Time at which the state changes without an event: the next expiry, or the end of a suspicion or a probe; Infinity
 * when there is none.
 */
export function wakeAt(state: DetectorState): number {
  let at = Number.POSITIVE_INFINITY
  for (const [id, peer] of state.peers) {
    if (peer.probe !== undefined) at = Math.min(at, peer.probe.deadline)
    if (peer.hasLeft || peer.status === 'gone' || state.connected.has(id)) continue
    if (state.isolatedFrom.has(peer.cloud) || state.isolatedFrom.has(state.cloud)) continue
    at = Math.min(at, peer.expiresAt, peer.reprobeAt ?? at, decisionAt(state, id, peer) ?? at)
  }
  return at
}
