import type { Clock } from '@muster/runtime/time/clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { MeshError } from '../src/mesh-error.ts'
import type { FrameProtocol, FrameStream, Streams } from '../src/transport/streams.ts'
import type { PeerId } from '../src/trust/membership.ts'
import { createFramePair, type FramePair } from './frame-pair.ts'
import { createLinks, type Links } from './links.ts'

/** Decides which peers a node serves. Both ends are checked. A node without a gate serves all peers. */
export interface StreamGate {
  isAdmitted(peer: PeerId): boolean
}

/** Frame streams between any number of nodes. Frames arrive instantly; links only decide reachability. */
export interface SimulatedStreams {
  /** Starts a node; streams of an earlier one of the same name break. */
  start(peer: PeerId, gate?: StreamGate): Streams
  /** Stops a node: its streams break, and it cannot be reached. */
  stop(peer: PeerId): void
  /** Cuts the link between two nodes and breaks their streams. */
  cut(left: PeerId, right: PeerId): void
  reconnect(left: PeerId, right: PeerId): void
  /** Breaks the streams between two nodes; new ones can be opened. */
  sever(left: PeerId, right: PeerId): void
  /** Number of open streams. */
  open(): number
}

interface Served {
  readonly protocol: FrameProtocol
  readonly respond: (stream: FrameStream) => Promise<void>
}

interface Node {
  readonly peer: PeerId
  readonly gate: StreamGate | undefined
  readonly served: Map<string, Served>
}

interface Conversation {
  readonly opener: Node
  readonly responder: Node
  readonly protocol: string
  readonly pair: FramePair
}

/** Creates a network without nodes. @default links - without faults */
export function createSimulatedStreams(
  clock: Clock,
  links: Links = createLinks(createSeededRandom(1), () => ''),
): SimulatedStreams {
  const nodes = new Map<PeerId, Node>()
  const conversations = new Set<Conversation>()
  const severWhere = (isBroken: (one: Conversation) => boolean) => {
    for (const one of [...conversations]) if (isBroken(one)) one.pair.sever()
  }
  const sever = (left: PeerId, right: PeerId) =>
    severWhere(({ opener, responder }) =>
      [left, right].every((peer) => peer === opener.peer || peer === responder.peer),
    )
  const stop = (peer: PeerId) => {
    nodes.delete(peer)
    severWhere(({ opener, responder }) => opener.peer === peer || responder.peer === peer)
  }

  const begin = (opener: Node, responder: Node, protocol: FrameProtocol, served: Served) => {
    const before = [...conversations].filter((one) => isBetween(one, opener, responder, protocol))
    const pair = createFramePair(protocol, opener.peer, responder.peer, clock)
    if (before.length >= served.protocol.maxPerPeer) {
      pair.sever()
      return pair.opener
    }
    const conversation = { opener, responder, protocol: protocol.name, pair }
    conversations.add(conversation)
    void pair.ended.then(() => conversations.delete(conversation))
    served.respond(pair.responder).then(
      () => pair.finish(),
      () => pair.sever(),
    )
    return pair.opener
  }

  const streamsOf = (self: Node): Streams => ({
    async open(peer, protocol, { signal } = {}) {
      signal?.throwIfAborted()
      // As with sockets, no stream opens within the call.
      await Promise.resolve()
      signal?.throwIfAborted()
      const other = nodes.get(peer)
      if (nodes.get(self.peer) !== self || other === undefined || !links.isOpen(self.peer, peer)) {
        throw new MeshError('unreachable', `No connection to ${peer}`)
      }
      const isOpen = protocol.isOpenToNonMembers === true
      if (!isOpen && (self.gate?.isAdmitted(peer) === false || other.gate?.isAdmitted(self.peer) === false)) {
        throw new MeshError('refused', `This node and ${peer} have not admitted each other`)
      }
      const served = other.served.get(protocol.name)
      if (served === undefined) throw new MeshError('unreachable', `${peer} does not speak ${protocol.name}`)
      return begin(self, other, protocol, served)
    },
    serve(protocol, handler) {
      self.served.set(protocol.name, { protocol, respond: handler })
    },
  })

  return {
    start(peer, gate) {
      stop(peer)
      const node: Node = { peer, gate, served: new Map() }
      nodes.set(peer, node)
      return streamsOf(node)
    },
    stop,
    cut(left, right) {
      links.cut(left, right)
      sever(left, right)
    },
    sever,
    reconnect: links.reconnect,
    open: () => conversations.size,
  }
}

function isBetween(one: Conversation, opener: Node, responder: Node, protocol: FrameProtocol): boolean {
  return one.opener === opener && one.responder === responder && one.protocol === protocol.name
}
