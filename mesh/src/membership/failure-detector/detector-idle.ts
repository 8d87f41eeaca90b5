import type { PeerId } from '../../trust/membership.ts'
import type { DetectorState, Idle, PeerState } from './detector-state.ts'

/** Safety margin, so that rounding never makes the idle period end too late. */
const ROUNDING_MS = 1

/** Time before which ticks change nothing; undefined when the next one may. */
export function detectorIdleUntil({ idle, peers, connected }: DetectorState): number | undefined {
  return idle?.peers === peers && idle.connected === connected ? idle.until : undefined
}

/**
 * Computes how long ticks change nothing; undefined while any member is probed or suspected. Call it only for a state
 * that a tick has just left unchanged.
 */
export function findIdle(state: DetectorState): Idle | undefined {
  if (state.isolatedFrom.size > 0) return undefined
  const { peers, connected } = state
  let until = state.healthScore > 0 ? state.healthRecoversAt : Number.POSITIVE_INFINITY
  for (const [id, peer] of peers) {
    const at = idleEndOf(state, id, peer)
    if (at === undefined) return undefined
    if (at < until) until = at
  }
  return { peers, connected, until }
}

/** Keeps the idle time when a healthy member shows a sign of life. `seen` is the state after it. */
export function extendIdle(before: DetectorState, seen: DetectorState, id: PeerId): DetectorState {
  const until = detectorIdleUntil(before)
  const peer = seen.peers.get(id)
  if (until === undefined || peer === undefined || seen.connected !== before.connected) return seen
  const at = idleEndOf(seen, id, peer)
  if (at === undefined) return seen
  return { ...seen, idle: { peers: seen.peers, connected: seen.connected, until: Math.min(until, at) } }
}

/** Time at which a healthy or settled member may change by time alone; undefined when it is neither. */
function idleEndOf(state: DetectorState, id: PeerId, peer: PeerState): number | undefined {
  if (peer.probe !== undefined || peer.status === 'suspect') return undefined
  const isOver = peer.status === 'gone' || peer.status === 'left'
  if ((peer.suspicions.size > 0 || peer.reprobeAt !== undefined) && !isOver) return undefined
  const forgottenAt = isOver ? peer.statusSince + state.options.keepMs : Number.POSITIVE_INFINITY
  if (state.connected.has(id)) return forgottenAt
  if (!peer.isFollowed) return Math.min(forgottenAt, peer.expiresAt)
  return isOver ? forgottenAt : peer.lastSeenAt + ((peer.expiresAt - peer.lastSeenAt) * 2) / 3 - ROUNDING_MS
}
