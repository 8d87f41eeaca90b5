import {
  type CircuitRelayServerInit,
  circuitRelayTransport,
  RELAY_V2_HOP_CODEC as HOP_PROTOCOL,
} from '@libp2p/circuit-relay-v2'
import type { Listener } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { MeshError } from '../../../mesh-error.ts'
import type { PeerId } from '../../../trust/membership.ts'
import type { NetworkHostOptions } from '../../network-host.ts'
import { membersOnlyRegistrar } from '../patches/members-only-registrar.ts'
import type { Session } from '../sessions/session.ts'
import type { Sessions } from '../sessions/sessions.ts'
import type { Dialer } from './dialer.ts'

/** Maximum number of reservations per relay. Every machine has one, which outlasts it by up to an hour. */
const MAX_RESERVATIONS = 8_192
/** Maximum number of relayed connections per peer and direction. */
const MAX_RELAYED_PER_PEER = 256
/** Maximum number of relayed connections for a non-member, which needs one or two to reach an issuer. */
export const MAX_RELAYED_PER_NON_MEMBER = 4
const RESERVATION_TTL_MS = 60 * 60_000
const HOP_TIMEOUT_MS = 10_000
const DIAL_MS = 10_000
const RETRY_MS = 15_000

/**
 * Options of a relay. Members get reservations, and their relayed connections have no limit of bytes or time. A
 * non-member gets no reservation, but may dial through the relay to join.
 */
export const RELAY: CircuitRelayServerInit = {
  hopTimeout: HOP_TIMEOUT_MS,
  maxInboundHopStreams: MAX_RELAYED_PER_PEER,
  maxOutboundHopStreams: MAX_RELAYED_PER_PEER,
  maxOutboundStopStreams: MAX_RELAYED_PER_PEER,
  reservations: {
    maxReservations: MAX_RESERVATIONS,
    reservationTtl: RESERVATION_TTL_MS,
    applyDefaultLimit: false,
  },
}

/** Components of libp2p that the relay transport needs. */
export type CircuitComponents = Parameters<ReturnType<typeof circuitRelayTransport>>[0]

/** Creates the transport for relayed connections. Only relays that are members can deliver them. */
export function relayedTransport(sessions: Sessions) {
  return (components: CircuitComponents) =>
    circuitRelayTransport({ maxInboundStopStreams: MAX_RELAYED_PER_PEER })({
      peerId: components.peerId,
      peerStore: components.peerStore,
      addressManager: components.addressManager,
      connectionManager: components.connectionManager,
      connectionGater: components.connectionGater,
      transportManager: components.transportManager,
      randomWalk: components.randomWalk,
      upgrader: components.upgrader,
      events: components.events,
      logger: components.logger,
      registrar: membersOnlyRegistrar(
        components.registrar,
        (connection) => sessions.find(connection)?.isTrusted() === true,
      ),
    })
}

/** Number of streams that a peer has open through this relay. */
export function relayedBy(session: Session): number {
  return session.connection.streams.filter(({ protocol }) => protocol === HOP_PROTOCOL).length
}

/** Keeps this node reachable through its relays. */
export interface RelayClient {
  /** Renews missing reservations; called regularly and after each new connection. */
  maintain(): void
}

/** Dependencies of `createRelayClient`. */
export interface RelayClientDeps {
  /** Multiaddrs with `/p2p/` of the relays. */
  readonly relays: NetworkHostOptions['relays']
  readonly components: Pick<CircuitComponents, 'transportManager'>
  readonly sessions: Sessions
  readonly dialer: Dialer
  readonly clock: Clock
  readonly log: Log
}

/** Creates the client. Relays only serve members, so it reserves a slot after the greeting. */
export function createRelayClient(deps: RelayClientDeps): RelayClient {
  const { relays, sessions, dialer, log, clock } = deps
  const listeners = new Map<string, Listener>()
  const busy = new Set<string>()
  const notBefore = new Map<string, number>()
  const keep = async (relay: string, peer: PeerId) => {
    if (sessions.of(peer).length === 0) {
      const deadline = timeoutSignal(clock, DIAL_MS)
      await dialer.connect(peer, [relay], deadline.signal).finally(deadline.cancel)
    }
    const isTrusted = sessions.of(peer).some((one) => one.isTrusted())
    const isListening = (listeners.get(relay)?.getAddrs().length ?? 0) > 0
    if (isTrusted && !isListening) await listenThrough(deps, listeners, relay)
  }
  return {
    maintain() {
      for (const relay of typeof relays === 'function' ? relays() : relays) {
        const peer = multiaddr(relay)
          .getComponents()
          .findLast(({ name }) => name === 'p2p')?.value
        if (peer === undefined || busy.has(relay) || clock.monotonic() < (notBefore.get(relay) ?? 0)) continue
        busy.add(relay)
        keep(relay, peer)
          .catch((error: unknown) => {
            notBefore.set(relay, clock.monotonic() + RETRY_MS)
            log.debug({ relay, error }, 'cannot reserve a slot at the relay')
          })
          .finally(() => busy.delete(relay))
      }
    },
  }
}

/** Reserves a slot. The listener of a relay is created once and reused, as libp2p never forgets one. */
async function listenThrough(deps: RelayClientDeps, listeners: Map<string, Listener>, relay: string): Promise<void> {
  const { transportManager } = deps.components
  const address = multiaddr(`${relay}/p2p-circuit`)
  const before = listeners.get(relay)
  if (before !== undefined) return before.listen(address)
  const known = new Set(transportManager.getListeners())
  await transportManager.listen([address])
  const made = transportManager.getListeners().find((one) => !known.has(one))
  if (made === undefined || made.getAddrs().length === 0)
    throw new MeshError('refused', 'The relay refused the reservation')
  listeners.set(relay, made)
  deps.log.info({ relay }, 'reachable through a relay')
}
