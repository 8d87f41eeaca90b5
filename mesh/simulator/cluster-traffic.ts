import type { Clock } from '@muster/runtime/time/clock.ts'
import { MeshError } from '../src/mesh-error.ts'
import type { AdmissionGate, MemberTransport, MemberTransportEvent } from '../src/transport/network-host.ts'
import type { Streams } from '../src/transport/streams.ts'
import type { PeerId } from '../src/trust/membership.ts'
import type { SimulatedNetwork } from './network.ts'

/** One host's part in one cluster. */
export interface Attachment {
  readonly self: PeerId
  readonly cluster: string
  readonly gate: AdmissionGate
  readonly handle: (event: MemberTransportEvent) => void
  /** Streams that do not dial. */
  readonly raw: Streams
  readonly topics: Set<string>
  /** Connected peers with mutual admission. */
  readonly connected: Set<PeerId>
  /** The target peer of each pending request. */
  readonly pending: Map<number, PeerId>
  /** Detached or dead: no more events. */
  isOver: boolean
}

/** Dependencies of `createClusterTraffic`. */
export interface ClusterTrafficDeps {
  readonly clock: Clock
  readonly network: SimulatedNetwork
  /** Resolves with whether the two hosts are connected then. */
  connect(self: PeerId, peer: PeerId, addresses?: readonly string[]): Promise<boolean>
  attachmentOf(cluster: string, peer: PeerId): Attachment | undefined
  /** A cluster does not need the connection any more. */
  release(self: PeerId, peer: PeerId): void
}

/** Greetings, requests, gossip and streams between the members of each cluster. */
export interface ClusterTraffic {
  transportOf(attachment: Attachment): MemberTransport
  streamsOf(attachment: Attachment): Streams
  recheck(attachment: Attachment): void
  /** One end of a connection has closed. */
  disconnected(attachment: Attachment, peer: PeerId, isGraceful: boolean): void
  /** Ends the connections of the attachment to all members. */
  partAll(attachment: Attachment): void
}

interface TrafficState extends ClusterTrafficDeps {
  /** Dials and greets; resolves with the other end once both admit each other. */
  readonly reach: (self: Attachment, peer: PeerId, addresses?: readonly string[]) => Promise<Attachment | undefined>
  readonly part: (attachment: Attachment, peer: PeerId) => void
}

/** Creates the traffic of all clusters on the hosts' connections. */
export function createClusterTraffic(deps: ClusterTrafficDeps): ClusterTraffic {
  const { attachmentOf, network } = deps
  const disconnected = (attachment: Attachment, peer: PeerId, isGraceful: boolean) => {
    if (attachment.connected.delete(peer)) emit(attachment, { type: 'disconnected', peer, isGraceful })
  }
  const greet = createGreeter(deps)
  const state: TrafficState = {
    ...deps,
    async reach(self, peer, addresses) {
      if (self.isOver || !(await deps.connect(self.self, peer, addresses))) return undefined
      const other = attachmentOf(self.cluster, peer)
      return other !== undefined && (await greet(self, other)) ? other : undefined
    },
    part(attachment, peer) {
      const other = attachmentOf(attachment.cluster, peer)
      disconnected(attachment, peer, true)
      if (other !== undefined) disconnected(other, attachment.self, true)
      deps.release(attachment.self, peer)
    },
  }
  return {
    transportOf: (attachment) => createTransport(attachment, state),
    streamsOf: (attachment) => createStreams(attachment, state),
    recheck(attachment) {
      const isMember = attachment.gate.hello() !== undefined
      for (const peer of [...attachment.connected]) {
        if (!isMember || !attachment.gate.isAdmitted(peer)) state.part(attachment, peer)
      }
      const others = [...network.connections.peersOf(attachment.self)].filter((peer) => !attachment.connected.has(peer))
      for (const other of others.flatMap((peer) => attachmentOf(attachment.cluster, peer) ?? [])) {
        void greet(attachment, other)
      }
    },
    disconnected,
    partAll(attachment) {
      for (const peer of [...attachment.connected]) state.part(attachment, peer)
    },
  }
}

function emit(attachment: Attachment, event: MemberTransportEvent): void {
  if (!attachment.isOver) attachment.handle(event)
}

/** Lets two members admit each other; greetings from both sides at the same moment are one. */
function createGreeter({ clock, network }: ClusterTrafficDeps) {
  const greetings = new Map<string, Promise<boolean>>()
  const isConnected = (left: Attachment, right: Attachment) =>
    network.connections.has(left.self, right.self) && network.connections.has(right.self, left.self)
  const begin = async (left: Attachment, right: Attachment) => {
    const [ofLeft, ofRight] = [left.gate.hello(), right.gate.hello()]
    const afterMs = network.links.transit(left.self, right.self)
    if (ofLeft === undefined || ofRight === undefined || afterMs === undefined) return false
    await clock.sleep(Math.ceil(afterMs))
    const verdicts = [right.gate.admit(left.self, ofLeft), left.gate.admit(right.self, ofRight)]
    const isMutual = (await Promise.allSettled(verdicts)).every(({ status }) => status === 'fulfilled')
    if (!isMutual || left.isOver || right.isOver || !isConnected(left, right)) return false
    left.connected.add(right.self)
    right.connected.add(left.self)
    emit(left, { type: 'connected', peer: right.self })
    emit(right, { type: 'connected', peer: left.self })
    return true
  }
  return (left: Attachment, right: Attachment): Promise<boolean> => {
    if (left.connected.has(right.self)) return Promise.resolve(true)
    const key = [left.cluster, ...[left.self, right.self].sort()].join(' ')
    const greeting = greetings.get(key) ?? begin(left, right).finally(() => greetings.delete(key))
    greetings.set(key, greeting)
    return greeting
  }
}

function createTransport(attachment: Attachment, state: TrafficState): MemberTransport {
  const { clock, network, attachmentOf, reach, part } = state
  const { self, cluster, connected, topics, pending } = attachment
  const dialing = new Set<PeerId>()
  const fail = (peer: PeerId, id: number) => {
    if (pending.delete(id)) emit(attachment, { type: 'request-failed', peer, id })
  }
  return {
    self,
    dial(peer, addresses) {
      if (dialing.has(peer) || connected.has(peer)) return
      dialing.add(peer)
      // Events never come within the call that causes them.
      void clock
        .sleep(0)
        .then(() => reach(attachment, peer, addresses))
        .then((other) => {
          dialing.delete(peer)
          if (other === undefined) emit(attachment, { type: 'dial-failed', peer })
        })
    },
    hangUp: (peer) => network.timer(self, 0, () => part(attachment, peer)),
    request(peer, id, body, timeoutMs) {
      pending.set(id, peer)
      void clock.sleep(timeoutMs).then(() => fail(peer, id))
      void clock
        .sleep(0)
        .then(() => reach(attachment, peer))
        .then((other) => {
          if (other === undefined) return fail(peer, id)
          network.send(self, peer, () => emit(other, { type: 'requested', peer: self, id, body }))
        })
    },
    respond(peer, id, body) {
      network.send(self, peer, () => {
        const requester = attachmentOf(cluster, peer)
        if (requester?.pending.get(id) !== self) return
        requester.pending.delete(id)
        emit(requester, { type: 'responded', peer: self, id, body })
      })
    },
    subscribe: (topic) => void topics.add(topic),
    publish(topic, message) {
      for (const peer of connected) forward(attachment, peer, topic, message.bytes, state)
    },
  }
}

/** Floods a message: each member that accepts it forwards it to all of its neighbors; none accepts it twice. */
function forward(from: Attachment, to: PeerId, topic: string, bytes: Uint8Array, state: TrafficState): void {
  const other = state.attachmentOf(from.cluster, to)
  if (other?.topics.has(topic) !== true) return
  const arrive = async () => {
    if (other.isOver || !other.connected.has(from.self) || !other.gate.isAdmitted(from.self)) return
    const judged = await other.gate.receive(topic, bytes, from.self)
    if (judged.verdict !== 'accept' || other.isOver) return
    emit(other, { type: 'message', topic, message: judged.message })
    for (const peer of other.connected) if (peer !== from.self) forward(other, peer, topic, bytes, state)
  }
  state.network.send(from.self, to, () => void arrive())
}

function createStreams(attachment: Attachment, { clock, connect, reach }: TrafficState): Streams {
  return {
    async open(peer, protocol, options = {}) {
      options.signal?.throwIfAborted()
      await clock.sleep(0, options.signal)
      if (attachment.isOver || !(await connect(attachment.self, peer, options.addresses))) {
        throw new MeshError('unreachable', `No connection to ${peer}`)
      }
      if (protocol.isOpenToNonMembers !== true && (await reach(attachment, peer)) === undefined) {
        throw new MeshError('refused', `This node and ${peer} have not admitted each other`)
      }
      return attachment.raw.open(peer, protocol, options)
    },
    serve: (protocol, handler) => attachment.raw.serve(protocol, handler),
  }
}
