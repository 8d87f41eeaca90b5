import { compareVersions, type Version } from '../../records/version.ts'
import { type Step, withEntry } from '../../state-machine.ts'
import type { PeerId } from '../../trust/membership.ts'
import type { DetectorEffect, DetectorEvent, DetectorEventOf } from './detector-events.ts'
import { detectorIdleUntil, extendIdle, findIdle } from './detector-idle.ts'
import {
  type DetectorState,
  isDegraded,
  MAX_SUSPECTS_PER_MEMBER,
  MAX_SUSPICIONS,
  type PeerState,
  scaled,
} from './detector-state.ts'
import { checkIsolation, extendedExpiry, forget, goneAt, isSilent, updateStatus, verifyAt } from './member-status.ts'
import {
  endForwardedProbe,
  forwardProbe,
  isOwnSuspicionExpired,
  loseConnection,
  onIndirectProbeResult,
  onProbeFailed,
  onProbeOverdue,
  onReached,
  raiseHealthScore,
  scheduleProbe,
  startProbe,
  startVerification,
} from './probe.ts'
import { suspectedSince } from './suspicion.ts'

type DetectorStep = Step<DetectorState, DetectorEffect>

/**
 * The failure detector: SWIM with the extensions of Lifeguard, as a pure function. Events about unknown members and
 * responses to old probes change nothing.
 *
 * @param now - monotonic milliseconds. After a step of `pauseMs` or more this process was paused; conclusions from the
 *   silence meanwhile are dropped before the event is handled.
 */
export function nextDetector(state: DetectorState, event: DetectorEvent, now: number): DetectorStep {
  const resumed = resume(state, now)
  const next = react(resumed.state, event, now)
  return resumed.effects.length === 0 ? next : { state: next.state, effects: [...resumed.effects, ...next.effects] }
}

function react(state: DetectorState, event: DetectorEvent, now: number): DetectorStep {
  switch (event.type) {
    case 'seen':
      return onSeen(state, event, now)
    case 'departed':
      return onDeparted(state, event, now)
    case 'connected':
      return onReached({ ...state, connected: new Set([...state.connected, event.peer]) }, event.peer, now)
    case 'disconnected':
      return onDisconnected(state, event, now)
    case 'suspected':
      return onSuspected(state, event, now)
    case 'probe-succeeded':
      return endForwardedProbe(state, event.probe, true) ?? onProbeSucceeded(state, event, now)
    case 'probe-failed':
      return endForwardedProbe(state, event.probe, false) ?? onProbeFailed(state, event, now)
    case 'indirect-probe-result':
      return onIndirectProbeResult(state, event, now)
    case 'indirect-probe-requested':
      return forwardProbe(state, event, now)
    case 'confirmed-gone':
      return forget(state, event.peer)
    case 'tick':
      return onTick(state, now)
  }
}

function onProbeSucceeded(state: DetectorState, event: DetectorEventOf<'probe-succeeded'>, now: number): DetectorStep {
  const isCurrent = state.peers.get(event.peer)?.probe?.id === event.probe
  return isCurrent ? onReached(state, event.peer, now) : { state, effects: [] }
}

/** After a pause: drops open probes and own suspicions, and extends all lifetimes by the pause. */
function resume(state: DetectorState, now: number): DetectorStep {
  const pausedMs = now - state.lastEventAt
  const seen = { ...state, lastEventAt: now }
  if (pausedMs < state.options.pauseMs) return { state: seen, effects: [] }
  const peers = new Map<PeerId, PeerState>()
  for (const [id, peer] of state.peers) {
    const suspicions = new Map(peer.suspicions)
    suspicions.delete(state.self)
    const lastSeenAt = peer.lastSeenAt + pausedMs
    const expiresAt = peer.expiresAt + pausedMs
    peers.set(id, { ...peer, lastSeenAt, expiresAt, suspicions, probe: undefined, hasFailedVerification: false })
  }
  return { state: { ...seen, peers }, effects: [{ type: 'resumed', pausedMs }] }
}

function onSeen(state: DetectorState, event: DetectorEventOf<'seen'>, now: number): DetectorStep {
  const { peer: id, version, cloud } = event
  if (id === state.self) return { state, effects: [] }
  const known = state.peers.get(id)
  if (known === undefined) return addPeer(state, event, now)
  const isFollowed = known.isFollowed || event.isFollowed
  if (compareVersions(version, known.version) <= 0) {
    if (isFollowed === known.isFollowed) return { state, effects: [] }
    return { state: { ...state, peers: withEntry(state.peers, id, { ...known, isFollowed }) }, effects: [] }
  }
  const suspicions = unrefuted(known.suspicions, version)
  const hasLeft = known.hasLeft && version.bootId === known.version.bootId
  const peer: PeerState = {
    ...known,
    cloud,
    version,
    lastSeenAt: now,
    // A suspicion is short-lived, and must not make its sender look silent before the next refresh.
    expiresAt: Math.max(known.expiresAt, now + event.ttlMs),
    isFollowed,
    hasLeft,
    suspicions,
    hasFailedVerification: known.hasFailedVerification && suspicions.size > 0,
    reprobeAt: undefined,
    hasReturned: false,
  }
  const wasOwnSuspicion = known.suspicions.has(state.self) && !suspicions.has(state.self)
  const wasWrong = (known.hasReturned || wasOwnSuspicion) && version.bootId === known.version.bootId
  const corrected = wasWrong ? raiseHealthScore(state, now) : state
  const next = updateStatus({ ...corrected, peers: withEntry(state.peers, id, peer) }, id, now)
  // The record may have been sent before the connection was lost, so the member is probed again.
  if (!wasOwnSuspicion || state.connected.has(id)) {
    return wasWrong || next.effects.length > 0 ? next : { ...next, state: extendIdle(state, next.state, id) }
  }
  if (isDegraded(next.state)) return { ...next, state: scheduleProbe(next.state, id, now) }
  const again = startProbe(next.state, id, now)
  return { state: again.state, effects: [...next.effects, ...again.effects] }
}

/** Suspicions that this version does not refute. */
function unrefuted(suspicions: PeerState['suspicions'], version: Version): PeerState['suspicions'] {
  if (suspicions.size === 0) return suspicions
  return new Map([...suspicions].filter(([, { about }]) => compareVersions(about, version) >= 0))
}

function addPeer(state: DetectorState, event: DetectorEventOf<'seen'>, now: number): DetectorStep {
  if (state.peers.size >= state.options.maxPeers) return { state, effects: [] }
  const peer: PeerState = {
    cloud: event.cloud,
    version: event.version,
    lastSeenAt: now,
    expiresAt: now + event.ttlMs,
    isFollowed: event.isFollowed,
    hasLeft: false,
    probe: undefined,
    suspicions: new Map(),
    hasFailedVerification: false,
    reprobeAt: undefined,
    hasReturned: false,
    status: 'alive',
    statusSince: now,
  }
  return {
    state: { ...state, peers: withEntry(state.peers, event.peer, peer) },
    effects: [{ type: 'status-changed', peer: event.peer, from: undefined, to: 'alive' }],
  }
}

function onDeparted(state: DetectorState, event: DetectorEventOf<'departed'>, now: number): DetectorStep {
  const peer = state.peers.get(event.peer)
  if (peer === undefined || compareVersions(event.version, peer.version) < 0) return { state, effects: [] }
  const left: PeerState = { ...peer, version: event.version, hasLeft: true, probe: undefined, suspicions: new Map() }
  return updateStatus({ ...state, peers: withEntry(state.peers, event.peer, left) }, event.peer, now)
}

function onDisconnected(state: DetectorState, event: DetectorEventOf<'disconnected'>, now: number): DetectorStep {
  if (!state.connected.has(event.peer)) return { state, effects: [] }
  const peer = state.peers.get(event.peer)
  if (event.isGraceful || peer === undefined || peer.hasLeft) {
    const connected = new Set(state.connected)
    connected.delete(event.peer)
    return updateStatus({ ...state, connected }, event.peer, now)
  }
  // Until now the connection proved that the member was alive, even if its records were lost.
  const lasting = { ...peer, lastSeenAt: now, expiresAt: extendedExpiry(peer, now) }
  const lost = loseConnection({ ...state, peers: withEntry(state.peers, event.peer, lasting) }, event.peer, now)
  return startProbe(lost, event.peer, now)
}

function onSuspected(state: DetectorState, event: DetectorEventOf<'suspected'>, now: number): DetectorStep {
  const { from, peer: id, about } = event
  if (id === state.self) return { state, effects: [{ type: 'refute', above: about }] }
  const peer = state.peers.get(id)
  if (peer === undefined || peer.hasLeft || from === id || from === state.self) return { state, effects: [] }
  if (!isCredible(state, peer, event)) return { state, effects: [] }
  // A member that does not follow the suspect's records names an old version; a live suspicion is about the newest one.
  const newest = compareVersions(about, peer.version) > 0 ? about : peer.version
  const suspicions = withEntry(peer.suspicions, from, { about: newest, lastSeenAt: now })
  const next = updateStatus({ ...state, peers: withEntry(state.peers, id, { ...peer, suspicions }) }, id, now)
  if (!state.connected.has(id) || isDegraded(state)) return next
  // A node connected with the suspect probes immediately: it either clears the suspect or confirms the suspicion.
  const probed = startProbe(next.state, id, now)
  return { state: probed.state, effects: [...next.effects, ...probed.effects] }
}

function isCredible(state: DetectorState, peer: PeerState, event: DetectorEventOf<'suspected'>): boolean {
  const { from, about, isLive } = event
  if (isLive ? about.bootId < peer.version.bootId : compareVersions(about, peer.version) < 0) return false
  const known = peer.suspicions.get(from)
  if (known !== undefined) return compareVersions(about, known.about) > 0
  if (peer.suspicions.size >= MAX_SUSPICIONS || state.peers.get(from)?.status === 'gone') return false
  let suspected = 0
  for (const other of state.peers.values()) if (other.suspicions.has(from)) suspected += 1
  return suspected < MAX_SUSPECTS_PER_MEMBER
}

function onTick(state: DetectorState, now: number): DetectorStep {
  if (now < (detectorIdleUntil(state) ?? now)) return { state, effects: [] }
  const next = checkAll(state, now)
  const isSettled = next.state.peers === state.peers && next.state.connected === state.connected
  return isSettled ? { ...next, state: { ...next.state, idle: findIdle(next.state) } } : next
}

function checkAll(state: DetectorState, now: number): DetectorStep {
  const effects: DetectorEffect[] = []
  let current = state
  const take = (step: DetectorStep) => {
    current = step.state
    effects.push(...step.effects)
  }
  for (const [id, { probe }] of state.peers) if (probe !== undefined) take(onProbeOverdue(current, id, now))
  if (now >= current.healthRecoversAt && current.healthScore > 0) {
    current = {
      ...current,
      healthScore: current.healthScore - 1,
      healthRecoversAt: now + current.options.healthRecoveryMs,
    }
  }
  for (const [id, peer] of current.peers)
    if (hasExpiredSuspicion(current, peer, now)) take(dropExpiredSuspicions(current, id, peer, now))
  take(checkIsolation(current, now))
  for (const [id, peer] of current.peers) if (isProbeDue(current, id, peer, now)) take(startProbe(current, id, now))
  for (const [id, peer] of current.peers)
    if (isVerificationDue(current, id, peer, now)) take(startVerification(current, id, now))
  for (const [id, peer] of current.peers)
    if (mayChange(current, id, peer, now)) take(updateOrForget(current, id, peer, now))
  return { state: current, effects }
}

/**
 * A probe is due again after one without a clear result, or when two thirds of the lifetime passed in silence: the
 * records of a healthy member may be lost on the way.
 */
function isProbeDue(state: DetectorState, id: PeerId, peer: PeerState, now: number): boolean {
  if (peer.status === 'gone' || peer.hasLeft || !peer.isFollowed || state.connected.has(id)) return false
  if (peer.probe !== undefined || peer.suspicions.has(state.self) || now >= peer.expiresAt) return false
  // An isolated node concludes nothing from a probe.
  const isDue = now >= (peer.reprobeAt ?? Number.POSITIVE_INFINITY) && !isIsolated(state, peer)
  return isDue || isSilent(peer, now)
}

/** Skips members whose status time alone cannot change. */
function mayChange(state: DetectorState, id: PeerId, peer: PeerState, now: number): boolean {
  // This node would never see the refutation of a member that it does not follow.
  if (!peer.isFollowed && now >= peer.expiresAt) return !state.connected.has(id)
  if (peer.status === 'gone' || peer.status === 'left') return now - peer.statusSince >= state.options.keepMs
  if (state.connected.has(id)) return false
  return now >= peer.expiresAt || now >= (goneAt(state, peer) ?? Number.POSITIVE_INFINITY)
}

/** The oldest suspicion has expired without enough confirmations. */
function hasExpiredSuspicion(state: DetectorState, peer: PeerState, now: number): boolean {
  if (peer.suspicions.size === 0 || peer.status === 'gone' || peer.probe !== undefined) return false
  const since = suspectedSince(peer.suspicions) ?? now
  return now - since >= scaled(state, state.options.suspicionTtlMs) && !isIsolated(state, peer)
}

function isIsolated(state: DetectorState, peer: PeerState): boolean {
  return state.isolatedFrom.has(peer.cloud) || state.isolatedFrom.has(state.cloud)
}

/** Drops expired suspicions. The one of this node is checked by a new probe first. */
function dropExpiredSuspicions(state: DetectorState, id: PeerId, peer: PeerState, now: number): DetectorStep {
  const oldest = now - scaled(state, state.options.suspicionTtlMs)
  const suspicions = new Map(
    [...peer.suspicions].filter(([from, { lastSeenAt }]) => lastSeenAt > oldest || from === state.self),
  )
  const hasFailedVerification = peer.hasFailedVerification && suspicions.size > 0
  const updated = updateStatus(
    { ...state, peers: withEntry(state.peers, id, { ...peer, suspicions, hasFailedVerification }) },
    id,
    now,
  )
  if (!isOwnSuspicionExpired(state, peer, now)) return updated
  const again = startProbe(updated.state, id, now)
  return { state: again.state, effects: [...updated.effects, ...again.effects] }
}

function isVerificationDue(state: DetectorState, id: PeerId, peer: PeerState, now: number): boolean {
  if (peer.suspicions.size === 0 || peer.probe !== undefined || peer.status === 'gone') return false
  return !peer.hasLeft && !state.connected.has(id) && now >= (verifyAt(state, id, peer) ?? Number.POSITIVE_INFINITY)
}

function updateOrForget(state: DetectorState, id: PeerId, peer: PeerState, now: number): DetectorStep {
  const isOld = (peer.status === 'gone' || peer.status === 'left') && now - peer.statusSince >= state.options.keepMs
  return isOld ? forget(state, id) : updateStatus(state, id, now)
}
