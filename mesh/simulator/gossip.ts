import type { Random } from '@muster/runtime/time/random.ts'
import type { PeerId } from '../src/trust/membership.ts'

/** Model of gossipsub. */
export interface GossipOptions {
  /** Maximum number of neighbors to which a node forwards a message immediately (gossipsub's D). */
  readonly fanout: number
  /** A node that was left out gets the message after the next heartbeat of a neighbor. */
  readonly heartbeatMs: number
  /** Share of messages that arrive a second time, later. */
  readonly doubled: number
}

export const DEFAULT_GOSSIP: GossipOptions = { fanout: 6, heartbeatMs: 1_000, doubled: 0.01 }

/** Connections and links along which messages spread. */
export interface GossipMesh {
  /** Running peers that are connected to `peer` and follow the topic. */
  neighborsOf(peer: PeerId, topic: string): readonly PeerId[]
  transit(from: PeerId, to: PeerId): number | undefined
}

/** Arrival of a message at a peer. */
export interface Arrival {
  readonly peer: PeerId
  readonly afterMs: number
}

/**
 * Returns when a message arrives at each peer: by flooding with a bounded fanout along the present connections, then by
 * heartbeats to the peers left out. Hops take the delay of their link, so two messages may arrive in a different order
 * at each peer. A connection that closes meanwhile does not stop the message: the error is below a second.
 */
export function spreadMessage(
  origin: PeerId,
  topic: string,
  mesh: GossipMesh,
  random: Random,
  options = DEFAULT_GOSSIP,
): readonly Arrival[] {
  const reached = new Map<PeerId, number>([[origin, 0]])
  flood([origin], topic, reached, mesh, random, options.fanout)
  heal(topic, reached, mesh, random, options)
  reached.delete(origin)
  const arrivals: Arrival[] = []
  for (const [peer, afterMs] of reached) {
    arrivals.push({ peer, afterMs })
    if (random.fraction() < options.doubled) arrivals.push({ peer, afterMs: afterMs + random.fraction() * 2_000 })
  }
  return arrivals
}

/** Breadth first. A faster path found later corrects the time of a peer, but not that of its neighbors. */
function flood(
  from: readonly PeerId[],
  topic: string,
  reached: Map<PeerId, number>,
  mesh: GossipMesh,
  random: Random,
  fanout: number,
): void {
  let frontier = from
  while (frontier.length > 0) {
    const next: PeerId[] = []
    for (const peer of frontier) {
      const at = reached.get(peer) ?? 0
      const near = mesh.neighborsOf(peer, topic)
      for (const neighbor of sample(near, fanout, random)) {
        const hop = mesh.transit(peer, neighbor)
        if (hop === undefined) continue
        const known = reached.get(neighbor)
        if (known === undefined) next.push(neighbor)
        reached.set(neighbor, Math.min(known ?? Number.POSITIVE_INFINITY, at + hop))
      }
    }
    frontier = next
  }
}

function heal(
  topic: string,
  reached: Map<PeerId, number>,
  mesh: GossipMesh,
  random: Random,
  options: GossipOptions,
): void {
  for (const [peer, at] of [...reached]) {
    for (const neighbor of mesh.neighborsOf(peer, topic)) {
      if (reached.has(neighbor)) continue
      const hop = mesh.transit(peer, neighbor)
      if (hop === undefined) continue
      reached.set(neighbor, at + random.fraction() * options.heartbeatMs + 3 * hop)
      flood([neighbor], topic, reached, mesh, random, options.fanout)
    }
  }
}

/** Draws `count` peers, each equally likely; returns the list itself if it is no longer than that. */
function sample(peers: readonly PeerId[], count: number, random: Random): readonly PeerId[] {
  if (peers.length <= count) return peers
  const pool = [...peers]
  for (let index = 0; index < count; index++) {
    const other = index + random.integer(pool.length - index)
    const [left, right] = [pool[index], pool[other]]
    if (left === undefined || right === undefined) break
    pool[index] = right
    pool[other] = left
  }
  return pool.slice(0, count)
}
