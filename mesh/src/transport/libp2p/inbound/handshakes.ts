import type { Multiaddr } from '@multiformats/multiaddr'
import { MAX_HANDSHAKES, MAX_HANDSHAKES_PER_NETWORK, MAX_KNOWN_NETWORKS } from '../limits.ts'
import { largestGroup, subnetOf } from './subnet.ts'

/** An inbound connection whose peer has not proven its key yet. */
export interface Handshake {
  readonly remoteAddr: Multiaddr
  abort(error: Error): void
}

/** Limits the number of inbound handshakes, in total and for each network. */
export interface Handshakes {
  /** Adds a connection. If there are too many, another one is aborted. */
  begin(connection: Handshake): void
  end(connection: Handshake): void
  /** Remembers the network of a member: its handshakes have priority over those of unknown networks. */
  remember(address: Multiaddr): void
}

/**
 * Creates an empty set of handshakes. A new connection is always accepted, and the oldest one is aborted: of the same
 * network if that exceeds its share, otherwise of the unknown network with the most handshakes. An attacker that opens
 * many silent connections only displaces its own.
 */
export function createHandshakes(): Handshakes {
  const open = new Set<Handshake>()
  const known = new Set<string>()
  const subnetOfOne = ({ remoteAddr }: Handshake) => subnetOf(remoteAddr)

  const oldestToGo = (newcomer: Handshake): Handshake | undefined => {
    const all = [...open]
    const network = subnetOfOne(newcomer)
    const own = all.filter((one) => subnetOfOne(one) === network)
    if (own.length > MAX_HANDSHAKES_PER_NETWORK) return own[0]
    if (all.length <= MAX_HANDSHAKES) return undefined
    const unknown = all.filter((one) => !known.has(subnetOfOne(one)))
    return largestGroup(unknown.length > 0 ? unknown : all, subnetOfOne)[0]
  }

  return {
    begin(connection) {
      open.add(connection)
      const last = oldestToGo(connection)
      if (last === undefined) return
      open.delete(last)
      last.abort(new Error('Too many pending handshakes; the oldest was aborted'))
    },
    end: (connection) => void open.delete(connection),
    remember(address) {
      const network = subnetOf(address)
      known.delete(network)
      known.add(network)
      const [oldest] = known
      if (known.size > MAX_KNOWN_NETWORKS && oldest !== undefined) known.delete(oldest)
    },
  }
}
