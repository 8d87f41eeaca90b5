import type { Random } from '@muster/runtime/time/random.ts'
import type { PeerId } from '../src/trust/membership.ts'
import type { Links } from './links.ts'
import type { Processes } from './processes.ts'
import type { Timer } from './scheduler.ts'

/** Model of libp2p's connection monitor and dialer. */
export interface ConnectionOptions {
  /** Interval between the pings of each end; an unanswered ping closes the connection at that end. */
  readonly pingMs: number
  readonly pingTimeoutMs: number
  readonly dialTimeoutMs: number
  /** Round trips of a handshake: tcp, noise, yamux, identify. */
  readonly handshakeTrips: number
}

export const DEFAULT_CONNECTIONS: ConnectionOptions = {
  pingMs: 12_000,
  pingTimeoutMs: 3_000,
  dialTimeoutMs: 5_000,
  handshakeTrips: 3,
}

/** Events at one end of a connection, at the moment in which its process notices them. */
export interface ConnectionListener {
  connected(self: PeerId, peer: PeerId): void
  disconnected(self: PeerId, peer: PeerId, isGraceful: boolean): void
}

interface ConnectionDeps {
  readonly random: Random
  readonly timer: Timer
  readonly links: Links
  readonly processes: Processes
  readonly listener: ConnectionListener
}

/** One end of a connection, as its process holds it. */
interface End {
  readonly self: PeerId
  readonly peer: PeerId
  /** Number of the connection, the same at both ends. */
  readonly id: number
  isOpen: boolean
}

/** Both ends of one connection, an end and the one at its peer. */
type Pair = readonly [near: End, far: End]

/** All connections of the network. Each end has its own state: one may be closed while the other still looks open. */
export interface Connections {
  has(self: PeerId, peer: PeerId): boolean
  /** Increases whenever an end opens or closes. */
  readonly changes: number
  peersOf(self: PeerId): ReadonlySet<PeerId>
  /** Outcome of a dial: whether it succeeds, and after how many milliseconds the dialer knows. */
  tryHandshake(self: PeerId, peer: PeerId): { readonly afterMs: number; readonly isOpen: boolean }
  open(self: PeerId, peer: PeerId): void
  hangUp(self: PeerId, peer: PeerId): void
  /** The process of a peer has died. @param isReset - whether its host resets the connections */
  drop(self: PeerId, isReset: boolean): void
}

/** Creates a network without connections. */
export function createConnections(deps: ConnectionDeps, options = DEFAULT_CONNECTIONS): Connections {
  const { random, timer, links, processes, listener } = deps
  const pairs = new Map<PeerId, Map<PeerId, Pair>>()
  const noPeers: ReadonlySet<PeerId> = new Set()
  let count = 0
  let changes = 0
  const sets = new Map<PeerId, Set<PeerId>>()

  const pairOf = (self: PeerId, peer: PeerId) => pairs.get(self)?.get(peer)
  const addEnd = (pair: Pair) => {
    const [end] = pair
    end.isOpen = true
    changes += 1
    const own = pairs.get(end.self) ?? new Map<PeerId, Pair>()
    pairs.set(end.self, own.set(end.peer, pair))
    sets.set(end.self, (sets.get(end.self) ?? new Set()).add(end.peer))
  }
  const removeEnd = (end: End) => {
    if (!end.isOpen) return false
    end.isOpen = false
    changes += 1
    pairs.get(end.self)?.delete(end.peer)
    sets.get(end.self)?.delete(end.peer)
    return true
  }
  const closeEnd = (end: End, isGraceful: boolean) => {
    // A frozen process notices after its thaw; until then its end looks open to the others.
    processes.deliver(end.self, processes.epochOf(end.self), () => {
      if (removeEnd(end)) listener.disconnected(end.self, end.peer, isGraceful)
    })
  }
  const closeFrom = ([near, far]: Pair, isGraceful: boolean) => {
    closeEnd(near, isGraceful)
    const afterMs = links.transit(near.self, near.peer)
    if (afterMs !== undefined) timer.after(afterMs, () => closeEnd(far, isGraceful))
  }
  const keepPinging = (pair: Pair, firstMs: number) => {
    const [near] = pair
    const pingOnce = () => {
      if (!near.isOpen) return
      if (processes.healthOf(near.self) !== 'running' || hasResponse(pair)) timer.after(options.pingMs, pingOnce)
      else timer.after(options.pingTimeoutMs, giveUp)
    }
    const giveUp = () => {
      if (near.isOpen) closeFrom(pair, false)
    }
    timer.after(firstMs, pingOnce)
  }
  const hasResponse = ([{ self, peer }, far]: Pair) => {
    if (!far.isOpen || processes.healthOf(peer) !== 'running') return false
    const there = links.transit(self, peer)
    const back = links.transit(peer, self)
    return there !== undefined && back !== undefined && there + back <= options.pingTimeoutMs
  }

  return {
    has: (self, peer) => pairOf(self, peer) !== undefined,
    get changes() {
      return changes
    },
    peersOf: (self) => sets.get(self) ?? noPeers,
    tryHandshake(self, peer) {
      let afterMs = 0
      const health = processes.healthOf(peer)
      for (let trip = 0; trip < options.handshakeTrips; trip++) {
        const there = links.transit(self, peer)
        const back = links.transit(peer, self)
        if (there === undefined || back === undefined) return { afterMs: options.dialTimeoutMs, isOpen: false }
        afterMs += there + back
        if (health === 'crashed') return { afterMs, isOpen: false }
      }
      const isOpen = health === 'running' && afterMs <= options.dialTimeoutMs
      return { afterMs: isOpen ? afterMs : options.dialTimeoutMs, isOpen }
    },
    open(self, peer) {
      if (processes.healthOf(self) !== 'running' || processes.healthOf(peer) !== 'running') return
      const [known, back] = [pairOf(self, peer), pairOf(peer, self)]
      if (known !== undefined && known[0].id === back?.[0].id) return
      count += 1
      const near: End = { self, peer, id: count, isOpen: false }
      const far: End = { self: peer, peer: self, id: count, isOpen: false }
      for (const pair of [
        [near, far],
        [far, near],
      ] as const) {
        // A half-open connection is reported as closed before the new one is reported.
        const old = pairOf(pair[0].self, pair[0].peer)
        if (old !== undefined && removeEnd(old[0])) listener.disconnected(pair[0].self, pair[0].peer, false)
        addEnd(pair)
        keepPinging(pair, options.pingMs * random.fraction())
      }
      listener.connected(self, peer)
      listener.connected(peer, self)
    },
    hangUp(self, peer) {
      const pair = pairOf(self, peer)
      if (pair !== undefined) closeFrom(pair, true)
    },
    drop(self, isReset) {
      for (const [near, far] of [...(pairs.get(self)?.values() ?? [])]) {
        removeEnd(near)
        const afterMs = isReset ? links.transit(self, near.peer) : undefined
        if (afterMs !== undefined) timer.after(afterMs, () => closeEnd(far, false))
      }
    },
  }
}
