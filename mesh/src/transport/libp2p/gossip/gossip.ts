import { createHash } from 'node:crypto'
import { TopicValidatorResult } from '@libp2p/gossipsub'
import { type Connection, type Stream, start, stop } from '@libp2p/interface'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { MeshError } from '../../../mesh-error.ts'
import type { SignedRecord } from '../../../records/record.ts'
import type { PeerId } from '../../../trust/membership.ts'
import type { AdmissionGate } from '../../network-host.ts'
import type { Session } from '../sessions/session.ts'
import type { Sessions } from '../sessions/sessions.ts'
import { GOSSIP_RATE, limitGossipRate } from './gossip-rate-limit.ts'
import { createGossipRouter, type GossipComponents, type GossipRouter } from './gossip-router.ts'

/**
 * Longest delay before a message is forwarded. Neighbors that send it meanwhile do not need it, so most connections
 * carry it once instead of twice.
 */
const FORWARD_SPREAD_MS = 150

/** Gossip of one cluster. Non-members neither send nor receive it. */
export interface ClusterGossip {
  /** Resolves when messages can be received. */
  start(): Promise<void>
  stop(): Promise<void>
  subscribe(topic: string): void
  publish(topic: string, bytes: Uint8Array): void
  /** Both ends admit each other on at least one connection. */
  connected(peer: PeerId): void
  disconnected(peer: PeerId): void
  /** A connection has closed; another one to the same peer may be open. */
  closed(session: Session): void
  /** Reopens broken streams whose connection is open. */
  heal(): void
}

/** Dependencies of `createGossip`. */
export interface GossipDeps {
  readonly cluster: string
  readonly self: PeerId
  readonly components: GossipComponents
  readonly sessions: Sessions
  readonly gate: AdmissionGate
  readonly clock: Clock
  readonly random: Pick<Random, 'fraction'>
  readonly log: Log
  readonly deliver: (topic: string, message: SignedRecord) => void
}

/** The connection that carries the gossip with a peer. */
interface Binding {
  readonly session: Session
  /** Stream that the peer has opened on it. */
  readonly inbound: Stream | undefined
}

interface GossipState extends GossipDeps {
  readonly router: GossipRouter
  readonly bindings: Map<PeerId, Binding>
  /** gossipsub ignores streams that arrive before its start or after its stop, so these must not be passed to it. */
  isRunning: boolean
}

/**
 * Creates the gossip of a cluster. Of two peers, the one with the smaller PeerId chooses the connection, and the other
 * one follows it: so they agree even after both have dialed.
 */
export function createGossip(deps: GossipDeps): ClusterGossip {
  // Hashed, as libp2p sends the names of all protocols to each peer that connects.
  const name = createHash('sha256').update(deps.cluster).digest('hex').slice(0, 16)
  const protocol = `/muster/gossip/1/${name}`
  const accept = (stream: Stream, connection: Connection) => takeStream(state, stream, connection)
  const router = createGossipRouter(deps.components, protocol, accept)
  const ending = new AbortController()
  const state: GossipState = { ...deps, router, bindings: new Map(), isRunning: false }
  const { bindings, self } = state
  router.pubsub.addEventListener('gossipsub:message', ({ detail: { msgId, propagationSource } }) => {
    const waitMs = FORWARD_SPREAD_MS * deps.random.fraction()
    deps.clock.sleep(waitMs, ending.signal).then(
      () => router.forward(msgId, propagationSource.toString()),
      () => undefined,
    )
  })
  return {
    async start() {
      await start(router.pubsub)
      state.isRunning = true
    },
    async stop() {
      ending.abort()
      state.isRunning = false
      // A stream that was closed and not reset stays half open at the other end, which would still use it.
      for (const { inbound } of bindings.values())
        inbound?.abort(new MeshError('unreachable', 'This node left the cluster'))
      await stop(router.pubsub)
    },
    subscribe(topic) {
      router.pubsub.topicValidators.set(topic, (from, { data }) => validate(state, topic, data, from.toString()))
      router.subscribe(topic)
    },
    publish(topic, bytes) {
      router.pubsub
        .publish(topic, bytes)
        .catch((error: unknown) => deps.log.debug({ topic, error }, 'cannot publish message'))
    },
    connected(peer) {
      if (self < peer && !bindings.has(peer)) lead(state, peer)
    },
    disconnected: (peer) => unbind(state, peer),
    closed({ peer, connection }) {
      if (bindings.get(peer)?.session.connection !== connection) return
      unbind(state, peer)
      if (self < peer) lead(state, peer)
    },
    heal() {
      for (const [peer, { session, inbound }] of [...bindings]) {
        if (router.hasStreamTo(peer) && (inbound === undefined || router.hasStreamFrom(peer))) continue
        // The peer that follows makes the leader start again.
        if (self < peer) bind(state, session, undefined)
        else inbound?.abort(new MeshError('unreachable', 'The opposite gossip stream has closed'))
      }
    },
  }
}

function lead(state: GossipState, peer: PeerId): void {
  const session = state.sessions.admitted(peer, state.cluster)
  if (session !== undefined) bind(state, session, undefined)
}

function bind(state: GossipState, session: Session, inbound: Stream | undefined): void {
  unbind(state, session.peer)
  state.bindings.set(session.peer, { session, inbound })
  state.router.addPeer(session.connection.remotePeer, session.connection)
}

function unbind({ bindings, router }: GossipState, peer: PeerId): void {
  const binding = bindings.get(peer)
  if (!bindings.delete(peer) || binding === undefined) return
  router.removePeer(binding.session.connection.remotePeer)
}

function takeStream(state: GossipState, stream: Stream, connection: Connection): void {
  const { sessions, cluster, gate, self, bindings, router } = state
  const session = sessions.find(connection)
  const isAdmitted = session?.isAdmitted(cluster) === true && gate.isAdmitted(session.peer)
  const isLeader = session !== undefined && self < session.peer
  const isStray = isLeader && bindings.get(session.peer)?.session !== session
  if (session === undefined || !isAdmitted || isStray || !state.isRunning) {
    stream.abort(new MeshError('refused', 'The peer is not admitted to this cluster'))
    return
  }
  if (isLeader) bindings.set(session.peer, { session, inbound: stream })
  else bind(state, session, stream)
  router.take(stream, connection)
  void limitGossipRate(stream, state.clock, GOSSIP_RATE)
}

async function validate(
  state: GossipState,
  topic: string,
  data: Uint8Array,
  from: PeerId,
): Promise<TopicValidatorResult> {
  if (!state.gate.isAdmitted(from)) return TopicValidatorResult.Ignore
  const judged = await state.gate.receive(topic, data, from)
  if (judged.verdict !== 'accept') {
    return judged.verdict === 'reject' ? TopicValidatorResult.Reject : TopicValidatorResult.Ignore
  }
  state.deliver(topic, judged.message)
  return TopicValidatorResult.Accept
}
