import { hashFraction } from '../../hash-fraction.ts'
import { DEFAULT_TTL_MS } from '../../records/record.ts'
import { type Step, withEntry, withoutEntry } from '../../state-machine.ts'
import type { PeerId } from '../../trust/membership.ts'
import type { DetectorEffect, DetectorEventOf } from './detector-events.ts'
import {
  type DetectorState,
  MAX_FORWARDED_PROBES,
  type PeerState,
  type Probe,
  type ProbeRequester,
  scaled,
} from './detector-state.ts'
import { extendedExpiry, updateStatus } from './member-status.ts'

type DetectorStep = Step<DetectorState, DetectorEffect>

/** Probes a member directly and through proxies, unless a probe is open. `attempt` selects other proxies. */
export function startProbe(state: DetectorState, id: PeerId, now: number, attempt = 0): DetectorStep {
  const peer = state.peers.get(id)
  if (peer === undefined || (peer.probe !== undefined && attempt === 0)) return { state, effects: [] }
  const proxies = chooseProxies(state, id)
  return openProbe(state, id, peer, proxies, peer.probe?.requesters ?? [], attempt, now)
}

/** Probes a member later, unless it shows a sign of life first. */
export function scheduleProbe(state: DetectorState, id: PeerId, now: number): DetectorState {
  const peer = state.peers.get(id)
  if (peer === undefined || peer.probe !== undefined) return state
  return { ...state, peers: withEntry(state.peers, id, { ...peer, reprobeAt: nextReprobeAt(state, id, peer, now) }) }
}

/**
 * Removes a connection that broke. If it was the last one to its cloud, the cloud's other members are probed later:
 * only a member's neighbors notice its loss, and after a partition none of them may be on this side.
 */
export function loseConnection(state: DetectorState, id: PeerId, now: number): DetectorState {
  const connected = new Set(state.connected)
  if (!connected.delete(id)) return state
  const cloud = state.peers.get(id)?.cloud
  let next: DetectorState = { ...state, connected }
  if ([...connected].some((other) => state.peers.get(other)?.cloud === cloud)) return next
  for (const [other, peer] of state.peers) {
    // Workers are many, and their short-lived records reveal a loss soon enough.
    const isLongLived = peer.expiresAt > now + DEFAULT_TTL_MS
    if (other !== id && peer.cloud === cloud && isLongLived) next = scheduleProbe(next, other, now)
  }
  return next
}

/**
 * Probes a suspected member before it is declared gone, so that this node does not rely on others. If only one member
 * suspects it, proxies probe too, which reveals whether this node is isolated.
 */
export function startVerification(state: DetectorState, id: PeerId, now: number): DetectorStep {
  const peer = state.peers.get(id)
  if (peer === undefined || peer.probe !== undefined) return { state, effects: [] }
  const proxies = peer.suspicions.size > 1 ? [] : chooseProxies(state, id)
  return openProbe(state, id, peer, proxies, [], 0, now)
}

/** Probes on behalf of another member. The probe is direct only, because the requester picks its own proxies. */
export function forwardProbe(
  state: DetectorState,
  event: DetectorEventOf<'indirect-probe-requested'>,
  now: number,
): DetectorStep {
  const peer = state.peers.get(event.peer)
  const requester = { peer: event.requester, requestId: event.requestId }
  if (peer === undefined) return forwardToUnknown(state, event.peer, requester)
  const { probe } = peer
  // The last probe failed, and no sign of life came since.
  const isKnownLost = peer.suspicions.has(state.self) && !isOwnSuspicionExpired(state, peer, now)
  if (isKnownLost && probe === undefined) return { state, effects: probeResponses([requester], false) }
  if (probe === undefined) return openProbe(state, event.peer, peer, [], [requester], 0, now)
  if (!probe.isDirectOpen) {
    // The direct probe has failed already. Without this response, two nodes that lost the same member would wait for
    // each other.
    const confirmed = { ...probe, confirmations: probe.confirmations + 1 }
    return { state: setProbe(state, event.peer, peer, confirmed), effects: probeResponses([requester], false) }
  }
  const joined = { ...probe, requesters: [...probe.requesters, requester].slice(-MAX_REQUESTERS) }
  return { state: setProbe(state, event.peer, peer, joined), effects: [] }
}

const MAX_REQUESTERS = 16
const NO_SUSPICIONS: PeerState['suspicions'] = new Map()

function forwardToUnknown(state: DetectorState, peer: PeerId, requester: ProbeRequester): DetectorStep {
  if (state.forwardedProbes.size >= MAX_FORWARDED_PROBES) return { state, effects: [] }
  const probe = state.probeCount + 1
  const timeoutMs = scaled(state, state.options.probeTimeoutMs)
  return {
    state: { ...state, probeCount: probe, forwardedProbes: withEntry(state.forwardedProbes, probe, requester) },
    effects: [{ type: 'probe', peer, probe, timeoutMs, suspected: undefined }],
  }
}

/** Ends a forwarded probe; undefined when the number belongs to none. */
export function endForwardedProbe(state: DetectorState, probe: number, isReachable: boolean): DetectorStep | undefined {
  const requester = state.forwardedProbes.get(probe)
  if (requester === undefined) return undefined
  return {
    state: { ...state, forwardedProbes: withoutEntry(state.forwardedProbes, probe) },
    effects: probeResponses([requester], isReachable),
  }
}

function openProbe(
  state: DetectorState,
  id: PeerId,
  peer: PeerState,
  proxies: readonly PeerId[],
  requesters: readonly ProbeRequester[],
  attempt: number,
  now: number,
): DetectorStep {
  // Requesters use the normal probe timeout, so the longer verification timeout would respond too late.
  const isVerification = peer.suspicions.size > 0 && requesters.length === 0
  const probeTimeoutMs = scaled(
    state,
    isVerification ? state.options.verificationTimeoutMs : state.options.probeTimeoutMs,
  )
  const indirectTimeoutMs = scaled(state, state.options.indirectProbeTimeoutMs)
  const probe = state.probeCount + 1
  const opened: Probe = {
    id: probe,
    attempt,
    isVerification,
    deadline: now + (proxies.length > 0 ? indirectTimeoutMs : probeTimeoutMs) + 500,
    isDirectOpen: true,
    openProxies: proxies.length,
    confirmations: 0,
    requesters,
  }
  const suspected = peer.suspicions.size > 0 ? peer.version : undefined
  const probed = peer.reprobeAt === undefined ? peer : { ...peer, reprobeAt: undefined }
  return {
    state: { ...setProbe(state, id, probed, opened), probeCount: probe },
    effects: [
      { type: 'probe', peer: id, probe, timeoutMs: probeTimeoutMs, suspected },
      ...proxies.map(
        (proxy) => ({ type: 'indirect-probe', proxy, peer: id, probe, timeoutMs: indirectTimeoutMs }) as const,
      ),
    ],
  }
}

/** Connected healthy members, same cloud first, in another order for each node and probe. */
function chooseProxies(state: DetectorState, id: PeerId): readonly PeerId[] {
  const cloud = state.peers.get(id)?.cloud
  const rank = (proxy: PeerId) =>
    (state.peers.get(proxy)?.cloud === cloud ? 0 : 1) + hashFraction(state.self, id, proxy, state.probeCount)
  return [...state.connected]
    .filter((proxy) => proxy !== id && state.peers.get(proxy)?.status === 'alive')
    .map((proxy) => ({ proxy, rank: rank(proxy) }))
    .sort((left, right) => left.rank - right.rank)
    .slice(0, state.options.proxies)
    .map(({ proxy }) => proxy)
}

/** The member was reached: drops all suspicions and extends its lifetime. */
export function onReached(state: DetectorState, id: PeerId, now: number): DetectorStep {
  const peer = state.peers.get(id)
  if (peer === undefined) return { state, effects: [] }
  const hasReturned = peer.hasReturned || peer.probe?.isDirectOpen === false || peer.suspicions.has(state.self)
  const expiresAt = extendedExpiry(peer, now)
  const cleared = {
    ...peer,
    lastSeenAt: now,
    expiresAt,
    probe: undefined,
    suspicions: NO_SUSPICIONS,
    hasFailedVerification: false,
    reprobeAt: undefined,
    hasReturned,
  }
  const next = updateStatus({ ...state, peers: withEntry(state.peers, id, cleared) }, id, now)
  return { state: next.state, effects: [...probeResponses(peer.probe?.requesters ?? [], true), ...next.effects] }
}

/** This node suspected a healthy member: it uses longer timeouts for a while. */
export function raiseHealthScore(state: DetectorState, now: number): DetectorState {
  const { maxHealthScore, healthRecoveryMs } = state.options
  return {
    ...state,
    healthScore: Math.min(maxHealthScore, state.healthScore + 1),
    healthRecoversAt: now + healthRecoveryMs,
  }
}

/** The direct probe failed. */
export function onProbeFailed(state: DetectorState, event: DetectorEventOf<'probe-failed'>, now: number): DetectorStep {
  const peer = state.peers.get(event.peer)
  if (peer?.probe?.id !== event.probe || !peer.probe.isDirectOpen) return { state, effects: [] }
  // Requesters get the result of the direct probe; the probe itself may still wait for proxies.
  const probe = {
    ...peer.probe,
    isDirectOpen: false,
    confirmations: peer.probe.confirmations + peer.probe.requesters.length,
    requesters: [],
  }
  const responded = probeResponses(peer.probe.requesters, false)
  const verified = { ...peer, hasFailedVerification: peer.hasFailedVerification || probe.isVerification }
  const next = concludeWhenClosed(setProbe(state, event.peer, verified, probe), event.peer, now)
  return { state: next.state, effects: [...responded, ...next.effects] }
}

/** A proxy reported its result, or did not respond. */
export function onIndirectProbeResult(
  state: DetectorState,
  event: DetectorEventOf<'indirect-probe-result'>,
  now: number,
): DetectorStep {
  const peer = state.peers.get(event.peer)
  if (peer?.probe?.id !== event.probe || peer.probe.openProxies === 0) return { state, effects: [] }
  if (event.isReachable === true) return onReached(state, event.peer, now)
  const { probe } = peer
  const confirmations = probe.confirmations + (event.isReachable === false ? 1 : 0)
  const left = { ...probe, openProxies: probe.openProxies - 1, confirmations }
  return concludeWhenClosed(setProbe(state, event.peer, peer, left), event.peer, now)
}

/** Counts everything still open in an overdue probe as failed. */
export function onProbeOverdue(state: DetectorState, id: PeerId, now: number): DetectorStep {
  const peer = state.peers.get(id)
  if (peer?.probe === undefined || now < peer.probe.deadline) return { state, effects: [] }
  const responded = peer.probe.isDirectOpen ? probeResponses(peer.probe.requesters, false) : []
  const closed = { ...peer.probe, isDirectOpen: false, openProxies: 0, requesters: [] }
  const verified = { ...peer, hasFailedVerification: peer.hasFailedVerification || closed.isVerification }
  const next = concludeWhenClosed(setProbe(state, id, verified, closed), id, now)
  return { state: next.state, effects: [...responded, ...next.effects] }
}

/**
 * Concludes a probe once all results are in. Publishes a suspicion if a proxy could not reach the member either. If no
 * proxy responded, this node may be isolated, so it tries other proxies and probes again later.
 */
function concludeWhenClosed(state: DetectorState, id: PeerId, now: number): DetectorStep {
  const peer = state.peers.get(id)
  if (peer?.probe === undefined || peer.probe.isDirectOpen || peer.probe.openProxies > 0) return { state, effects: [] }
  const { confirmations, attempt, isVerification } = peer.probe
  if (
    confirmations === 0 &&
    !isVerification &&
    attempt + 1 < state.options.maxAttempts &&
    chooseProxies(state, id).length > 0
  ) {
    return startProbe(state, id, now, attempt + 1)
  }
  const ended: PeerState = { ...peer, probe: undefined }
  if (confirmations === 0 || peer.hasLeft) {
    const suspicions = isOwnSuspicionExpired(state, peer, now)
      ? withoutEntry(peer.suspicions, state.self)
      : peer.suspicions
    const open = { ...ended, suspicions, reprobeAt: nextReprobeAt(state, id, ended, now) }
    return updateStatus({ ...state, peers: withEntry(state.peers, id, open) }, id, now)
  }
  const mine = { about: peer.version, lastSeenAt: now }
  const accused = { ...ended, suspicions: withEntry(peer.suspicions, state.self, mine) }
  const dropped: readonly DetectorEffect[] = state.connected.has(id) ? [{ type: 'hang-up', peer: id }] : []
  const lost = loseConnection({ ...state, peers: withEntry(state.peers, id, accused) }, id, now)
  const settled = updateStatus(lost, id, now)
  const next = { state: settled.state, effects: [...dropped, ...settled.effects] }
  // An isolated node does not publish its suspicions.
  if (state.isolatedFrom.has(peer.cloud)) return next
  return { state: next.state, effects: [{ type: 'suspect', peer: id, about: peer.version }, ...next.effects] }
}

/** This node's own suspicion has expired. */
export function isOwnSuspicionExpired(state: DetectorState, peer: PeerState, now: number): boolean {
  const own = peer.suspicions.get(state.self)
  return own !== undefined && now - own.lastSeenAt >= scaled(state, state.options.suspicionTtlMs)
}

/** Time of the next probe of an unreachable member; undefined when none is needed. */
function nextReprobeAt(state: DetectorState, id: PeerId, peer: PeerState, now: number): number | undefined {
  if (!peer.isFollowed || peer.hasLeft || peer.status === 'gone' || state.connected.has(id)) return undefined
  return now + scaled(state, state.options.reprobeMs)
}

function probeResponses(requesters: readonly ProbeRequester[], isReachable: boolean): readonly DetectorEffect[] {
  return requesters.map(({ peer, requestId }) => ({
    type: 'respond-indirect-probe',
    requester: peer,
    requestId,
    isReachable,
  }))
}

function setProbe(state: DetectorState, id: PeerId, peer: PeerState, probe: Probe): DetectorState {
  return { ...state, peers: withEntry(state.peers, id, { ...peer, probe }) }
}
