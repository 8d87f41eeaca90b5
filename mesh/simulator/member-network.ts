import type { Random } from '@muster/runtime/time/random.ts'
import type { Transport, TransportEvent } from '../src/transport/transport.ts'
import type { PeerId } from '../src/trust/membership.ts'
import { spreadMessage } from './gossip.ts'
import type { Links } from './links.ts'
import { createNetwork, type SimulatedNetwork } from './network.ts'
import type { ProcessHealth } from './processes.ts'
import type { Scheduler } from './scheduler.ts'

/**
 * Transports for thousands of member state machines on a simulated network. Every peer counts as admitted, and nothing
 * is awaited, so the same seed gives the same run.
 */
export interface MemberNetwork<Request, Response, Message> {
  readonly links: Links
  /** Starts a peer, for the first time or after a crash; its handler receives the events from then on. */
  start(peer: PeerId, handler: Handler<Request, Response, Message>): Transport<Request, Response, Message>
  /** Sets the health of a peer; `running` only after `frozen`: a dead one needs `start`. */
  setHealth(peer: PeerId, health: ProcessHealth): void
  /** A timer of the process: it fires only while the process lives. */
  timer(peer: PeerId, delayMs: number, run: () => void): void
  connectionsOf(peer: PeerId): ReadonlySet<PeerId>
}

/** Receives the events of one peer. */
export type Handler<Request, Response, Message> = (event: TransportEvent<Request, Response, Message>) => void

/** Dependencies of `createMemberNetwork`. */
export interface MemberNetworkDeps {
  readonly random: Random
  readonly scheduler: Scheduler
  readonly cloudOf: (peer: PeerId) => string
}

interface NetworkState<Request, Response, Message> {
  readonly scheduler: Scheduler
  readonly network: SimulatedNetwork
  readonly dialing: Set<string>
  /** Pending requests. */
  readonly pending: Set<string>
  readonly handlers: Map<PeerId, Handler<Request, Response, Message>>
  readonly topics: Map<string, Set<PeerId>>
  publish(origin: PeerId, topic: string, message: Message): void
}

/** Creates an empty network. */
export function createMemberNetwork<Request, Response, Message>(
  deps: MemberNetworkDeps,
): MemberNetwork<Request, Response, Message> {
  const { random, scheduler } = deps
  const handlers = new Map<PeerId, Handler<Request, Response, Message>>()
  const topics = new Map<string, Set<PeerId>>()
  const network = createNetwork({
    random,
    timer: scheduler,
    cloudOf: deps.cloudOf,
    listener: {
      connected: (self, peer) => handlers.get(self)?.({ type: 'connected', peer }),
      disconnected: (self, peer, isGraceful) => handlers.get(self)?.({ type: 'disconnected', peer, isGraceful }),
    },
  })
  const mesh = { transit: network.links.transit, neighborsOf: cacheNeighbors(topics, network) }
  const state: NetworkState<Request, Response, Message> = {
    scheduler,
    network,
    handlers,
    topics,
    dialing: new Set(),
    pending: new Set(),
    publish(origin, topic, message) {
      for (const { peer, afterMs } of spreadMessage(origin, topic, mesh, random)) {
        network.timer(peer, afterMs, () => handlers.get(peer)?.({ type: 'message', topic, message }))
      }
    },
  }
  return {
    links: network.links,
    start(peer, handler) {
      handlers.set(peer, handler)
      network.setHealth(peer, 'running')
      return createTransport(peer, state)
    },
    setHealth(peer, health) {
      network.setHealth(peer, health)
      if (health !== 'crashed' && health !== 'silent') return
      for (const subscribers of topics.values()) subscribers.delete(peer)
    },
    timer: network.timer,
    connectionsOf: network.connections.peersOf,
  }
}

/** Finds the neighbors of a peer that follow a topic, and keeps the result until a connection or a process changes. */
function cacheNeighbors(topics: ReadonlyMap<string, Set<PeerId>>, { processes, connections }: SimulatedNetwork) {
  const known = new Map<string, Map<PeerId, readonly PeerId[]>>()
  let changes = 0
  return (peer: PeerId, topic: string): readonly PeerId[] => {
    const subscribers = topics.get(topic)
    if (subscribers === undefined) return []
    if (changes !== connections.changes + processes.changes) known.clear()
    changes = connections.changes + processes.changes
    const ofTopic = known.get(topic) ?? new Map<PeerId, readonly PeerId[]>()
    known.set(topic, ofTopic)
    const found =
      ofTopic.get(peer) ??
      [...connections.peersOf(peer)].filter((one) => subscribers.has(one) && processes.healthOf(one) === 'running')
    ofTopic.set(peer, found)
    return found
  }
}

function createTransport<Request, Response, Message>(
  self: PeerId,
  state: NetworkState<Request, Response, Message>,
): Transport<Request, Response, Message> {
  const { scheduler, network, dialing, pending, handlers, topics } = state
  const { links, processes, connections } = network
  const epoch = processes.epochOf(self)
  const isAlive = () => processes.epochOf(self) === epoch
  const emit = (peer: PeerId, at: number, event: TransportEvent<Request, Response, Message>) =>
    processes.deliver(peer, at, () => handlers.get(peer)?.(event))
  const keyOf = (peer: PeerId, id: number) => `${self}>${peer}#${id}#${epoch}`
  const deliverRequest = (peer: PeerId, id: number, body: Request) =>
    network.send(self, peer, () => handlers.get(peer)?.({ type: 'requested', peer: self, id, body }))
  const failRequest = (peer: PeerId, id: number) => {
    if (pending.delete(keyOf(peer, id))) emit(self, epoch, { type: 'request-failed', peer, id })
  }
  return {
    self,
    dial(peer) {
      const key = `${self}>${peer}#${epoch}`
      if (!isAlive() || dialing.has(key)) return
      dialing.add(key)
      const { afterMs, isOpen } = connections.tryHandshake(self, peer)
      scheduler.after(afterMs, () => {
        dialing.delete(key)
        if (!isAlive() || connections.has(self, peer)) return
        if (isOpen) connections.open(self, peer)
        if (!connections.has(self, peer)) emit(self, epoch, { type: 'dial-failed', peer })
      })
    },
    hangUp: (peer) => connections.hangUp(self, peer),
    request(peer, id, body, timeoutMs) {
      if (!isAlive()) return
      pending.add(keyOf(peer, id))
      scheduler.after(timeoutMs, () => failRequest(peer, id))
      if (connections.has(self, peer) && connections.has(peer, self)) return deliverRequest(peer, id, body)
      const { afterMs, isOpen } = connections.tryHandshake(self, peer)
      if (!isOpen) return scheduler.after(Math.min(afterMs, timeoutMs), () => failRequest(peer, id))
      scheduler.after(afterMs, () => deliverRequest(peer, id, body))
    },
    respond(peer, id, body) {
      const back = links.transit(self, peer)
      if (!isAlive() || back === undefined) return
      const requester = processes.epochOf(peer)
      scheduler.after(back, () => {
        if (!pending.delete(`${peer}>${self}#${id}#${requester}`)) return
        emit(peer, requester, { type: 'responded', peer: self, id, body })
      })
    },
    subscribe(topic) {
      topics.set(topic, (topics.get(topic) ?? new Set()).add(self))
    },
    publish(topic, message) {
      if (isAlive()) state.publish(self, topic, message)
    },
  }
}
