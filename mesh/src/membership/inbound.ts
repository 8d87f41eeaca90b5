import { nextRefresh } from '../records/own-records.ts'
import type { SignedRecord } from '../records/record.ts'
import type { InsertResult } from '../records/record-store.ts'
import { isSameTopic, type Topic, topicOf } from '../records/topics.ts'
import type { TransportEvent } from '../transport/transport.ts'
import type { PeerId } from '../trust/membership.ts'
import { peersToShare } from './dialing/peer-exchange.ts'
import {
  MAX_EXCHANGED_PEERS,
  type MemberEffect,
  type MeshRequest,
  type MeshResponse,
  type Times,
} from './member-messages.ts'
import { type MemberState, publish, updateDetector, updateDialing, updateDirectory } from './member-state.ts'
import { eventsOfRecord } from './record-events.ts'
import { isMissed, syncSoon } from './sync-schedule.ts'

/** Handles events of the network. */
export function handleTransportEvent(
  state: MemberState,
  event: TransportEvent<MeshRequest, MeshResponse, SignedRecord>,
  at: Times,
  effects: MemberEffect[],
): void {
  switch (event.type) {
    case 'connected':
      introduce(state, event.peer, at, effects)
      updateDialing(state, event, at, effects)
      updateDetector(state, event, at, effects)
      effects.push({ type: 'sync', peer: event.peer })
      requestPeers(state, event.peer, effects)
      return
    case 'disconnected':
      updateDialing(state, event, at, effects)
      updateDetector(state, event, at, effects)
      return
    case 'routed':
    case 'dial-failed':
      updateDialing(state, event, at, effects)
      return
    case 'discovered':
      updateDialing(state, { type: 'learned', peer: event.peer, addresses: event.addresses }, at, effects)
      return
    case 'requested':
      handleRequest(state, event.peer, event.id, event.body, at, effects)
      return
    case 'responded':
      handleResponse(state, event.id, event.body, at, effects)
      return
    case 'request-failed':
      handleResponse(state, event.id, undefined, at, effects)
      return
    case 'message': {
      const membership = state.deps.membershipOf(event.message.record.owner)
      if (membership !== undefined) ingestRecord(state, event.message, topicOf(membership), true, at, effects)
      return
    }
  }
}

/**
 * Publishes all own records again for the first connection and for each cloud agent: neither has received the earlier
 * ones.
 */
function introduce(state: MemberState, peer: PeerId, at: Times, effects: MemberEffect[]): void {
  const isAgent = state.deps.membershipOf(peer)?.role === 'cloud-agent'
  if (state.dialing.connected.size > 0 && !isAgent) return
  state.own = nextRefresh(state.own, at.wall)
  publish(state, at, effects)
}

/** Requests more peers from a new neighbor while there are too few connections. */
function requestPeers(state: MemberState, peer: PeerId, effects: MemberEffect[]): void {
  if (state.dialing.connected.size >= state.dialing.options.target) return
  const id = state.requests.open({ type: 'peers' })
  effects.push({
    type: 'request',
    peer,
    id,
    body: { type: 'peers' },
    timeoutMs: state.detector.options.indirectProbeTimeoutMs,
  })
}

function handleRequest(
  state: MemberState,
  peer: PeerId,
  id: number,
  body: MeshRequest,
  at: Times,
  effects: MemberEffect[],
): void {
  switch (body.type) {
    case 'probe':
      effects.push({ type: 'respond', peer, id, body: { type: 'here' } })
      if (body.suspected === undefined) return
      updateDetector(
        state,
        { type: 'suspected', from: peer, peer: state.self, about: body.suspected, isLive: true },
        at,
        effects,
      )
      return
    case 'indirect-probe':
      updateDetector(
        state,
        { type: 'indirect-probe-requested', requester: peer, requestId: id, peer: body.peer },
        at,
        effects,
      )
      return
    case 'peers': {
      // Only peers of the requester's cloud: workers of two clouds seldom reach each other, and need not.
      const cloud = state.deps.membershipOf(peer)?.slot.cloud
      const isNear = (one: PeerId) => one !== peer && state.deps.membershipOf(one)?.slot.cloud === cloud
      const peers = peersToShare(state.dialing, peer, MAX_EXCHANGED_PEERS, isNear)
      effects.push({ type: 'respond', peer, id, body: { type: 'peers', peers } })
    }
  }
}

function handleResponse(
  state: MemberState,
  id: number,
  body: MeshResponse | undefined,
  at: Times,
  effects: MemberEffect[],
): void {
  const about = state.requests.close(id)
  if (about === undefined) return
  if (about.type === 'peers') {
    const peers = body?.type === 'peers' ? body.peers.slice(0, MAX_EXCHANGED_PEERS) : []
    for (const { peer, addresses } of peers) updateDialing(state, { type: 'learned', peer, addresses }, at, effects)
    return
  }
  const { peer, probe } = about
  if (about.type === 'probe') {
    updateDetector(
      state,
      { type: body?.type === 'here' ? 'probe-succeeded' : 'probe-failed', peer, probe },
      at,
      effects,
    )
    return
  }
  const isReachable = body?.type === 'reach' ? body.isReachable : undefined
  updateDetector(state, { type: 'indirect-probe-result', peer, probe, isReachable }, at, effects)
}

/**
 * Stores a verified record if it is new, and passes it to the failure detector, the directory and dialing. All records
 * of others are stored here.
 */
export function ingestRecord(
  state: MemberState,
  signed: SignedRecord,
  topic: Topic,
  isLive: boolean,
  at: Times,
  effects: MemberEffect[],
): InsertResult {
  const { record } = signed
  // Own records, perhaps from before a restart, are known.
  if (record.owner === state.self) return { outcome: 'duplicate' }
  const membership = state.deps.membershipOf(record.owner)
  if (membership === undefined) return { outcome: 'refused', cause: 'no-certificate' }
  const result = state.store.insert(signed, topic, at.wall)
  if (result.outcome !== 'accepted') return result
  const isFollowed = state.topics.some((one) => isSameTopic(one, topic))
  if (!isLive && isFollowed && isMissed(record, at.wall)) {
    state.syncSchedule = syncSoon(state.syncSchedule, state.self, at.monotonic)
  }
  const learned = eventsOfRecord(record, membership, isFollowed, isLive)
  for (const event of learned.detector) updateDetector(state, event, at, effects)
  for (const event of learned.directory) updateDirectory(state, event, at)
  for (const event of learned.dialing) updateDialing(state, event, at, effects)
  return result
}
