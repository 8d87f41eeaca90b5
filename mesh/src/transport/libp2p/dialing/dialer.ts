import type { Libp2p } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { Log } from '@muster/runtime/logging/log.ts'
import { MeshError } from '../../../mesh-error.ts'
import type { PeerId } from '../../../trust/membership.ts'
import { MAX_DIALED_ADDRESSES, MAX_KNOWN_PEERS } from '../limits.ts'
import { isRelayedAddress } from './addresses.ts'
import { allowedAddresses, type DialRule } from './dial-rule.ts'

/** Dials peers and remembers their last addresses. */
export interface Dialer {
  /**
   * Resolves when a connection is open; admission is checked later.
   *
   * @param addresses - multiaddrs; the remembered ones if empty
   * @throws {MeshError} unreachable
   */
  connect(peer: PeerId, addresses: readonly string[], signal: AbortSignal): Promise<void>
  /**
   * Resolves when a new direct connection is open, even if there is another one.
   *
   * @param addresses - multiaddrs; relayed ones are ignored
   * @throws {MeshError} unreachable
   */
  connectDirectly(peer: PeerId, addresses: readonly string[], signal: AbortSignal): Promise<void>
}

/**
 * Creates a dialer that remembers the addresses of up to `MAX_KNOWN_PEERS` peers.
 *
 * @param rule - restricts the dialed addresses; all are dialed if undefined
 * @param trusted - multiaddrs that are exempt from the rule
 */
export function createDialer(libp2p: Libp2p, log: Log, rule?: DialRule, trusted?: () => readonly string[]): Dialer {
  const known = new Map<PeerId, readonly Multiaddr[]>()
  const remember = (peer: PeerId, addresses: readonly Multiaddr[]) => {
    known.delete(peer)
    known.set(peer, addresses)
    const [oldest] = known.keys()
    if (known.size > MAX_KNOWN_PEERS && oldest !== undefined) known.delete(oldest)
  }
  const dial = async (
    peer: PeerId,
    candidates: readonly Multiaddr[],
    options: { signal: AbortSignal; force?: boolean },
  ) => {
    const isExempt = (address: Multiaddr) => trusted?.().some((known) => `${address}/`.startsWith(`${known}/`)) === true
    const others = candidates.filter((address) => !isExempt(address))
    const targets =
      rule === undefined ? candidates : [...candidates.filter(isExempt), ...(await allowedAddresses(others, rule))]
    if (targets.length === 0) throw new MeshError('unreachable', `No address known for ${peer}`)
    try {
      await libp2p.dial([...targets], options)
    } catch (cause) {
      log.debug({ peer, addresses: targets.map(String), error: cause }, 'dial failed')
      throw new MeshError('unreachable', `Cannot connect to ${peer}`, { cause })
    }
  }
  return {
    async connect(peer, addresses, signal) {
      const given = dialable(peer, addresses)
      if (given.length > 0) remember(peer, given)
      await dial(peer, given.length > 0 ? given : (known.get(peer) ?? []), { signal })
    },
    async connectDirectly(peer, addresses, signal) {
      const direct = dialable(
        peer,
        addresses.filter((address) => !isRelayedAddress(address)),
      )
      await dial(peer, direct, { signal, force: true })
    },
  }
}

/** Returns the usable addresses, each with the PeerId at its end. */
export function dialable(peer: PeerId, addresses: readonly string[]): readonly Multiaddr[] {
  const usable = addresses.flatMap((address) => addressOf(peer, address) ?? [])
  return usable.slice(0, MAX_DIALED_ADDRESSES)
}

function addressOf(peer: PeerId, address: string): Multiaddr | undefined {
  try {
    const parts = multiaddr(address).getComponents()
    const last = parts.at(-1)
    if (last === undefined) return undefined
    if (last.name !== 'p2p') return multiaddr(address).encapsulate(`/p2p/${peer}`)
    return last.value === peer ? multiaddr(address) : undefined
  } catch {
    // Addresses come from other members: an invalid one must not prevent dialing the next.
    return undefined
  }
}
