import { circuitRelayServer } from '@libp2p/circuit-relay-v2'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { identify } from '@libp2p/identify'
import { FaultTolerance, type PeerInfo } from '@libp2p/interface'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { createLibp2p, type Libp2p, type Libp2pOptions } from 'libp2p'
import { MeshError } from '../../mesh-error.ts'
import type { NetworkHost, NetworkHostOptions } from '../network-host.ts'
import { createMdnsDiscovery, type MdnsDiscovery } from './dialing/mdns-discovery.ts'
import { RELAY, relayedTransport } from './dialing/relay.ts'
import { type HostComponents, startHost } from './host.ts'
import { createHostGater, type HostGater } from './inbound/connection-gater.ts'
import {
  ADDRESS_TIMEOUT_MS,
  DIAL_TIMEOUT_MS,
  MAX_CONNECTIONS,
  MAX_NEW_PER_SECOND,
  MAX_STREAMS_PER_CONNECTION,
  MAX_STREAMS_WITH_RELAY,
  STREAM_WINDOW_BYTES,
} from './limits.ts'
import { noiseWithNativeCiphers } from './patches/noise-ciphers.ts'
import { type HttpHandler, sharePort } from './patches/shared-port.ts'
import { yamuxWithFewWindowUpdates } from './patches/yamux-windows.ts'
import { createSessions, type Sessions } from './sessions/sessions.ts'
import { createTraffic } from './sessions/traffic.ts'

/** Dependencies of `createLibp2pHost`. */
export interface Libp2pHostDeps {
  /** 32 secret bytes, the seed of the node's identity. */
  readonly seed: Uint8Array
  readonly options: NetworkHostOptions
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /** Serves HTTP on the same ports. @default HTTP is refused */
  readonly serveHttp?: HttpHandler | undefined
}

/**
 * Starts the libp2p adapter. Resolves when it listens.
 *
 * @throws {MeshError} unreachable - no address of `options.listen` can be used; malformed - the seed has another size
 */
export async function createLibp2pHost(deps: Libp2pHostDeps): Promise<NetworkHost> {
  const { seed, options, clock } = deps
  if (seed.length !== 32) throw new MeshError('malformed', 'An Ed25519 seed must be 32 bytes')
  const sessions = createSessions()
  const traffic = createTraffic()
  const gater = createHostGater(sessions, traffic, clock)
  const captured: { components?: HostComponents; found?: (peer: PeerInfo) => void } = {}
  const discovery = options.isMulticastEnabled ? createMdnsDiscovery(deps, (peer) => captured.found?.(peer)) : undefined
  const libp2p = await createLibp2p({
    ...(await configOf(deps, sessions, gater, discovery)),
    connectionGater: gater.rules,
    services: {
      identify: identify({ runOnConnectionOpen: false }),
      ping: ping(),
      captured: (components: HostComponents) => {
        captured.components = components
        return {}
      },
      ...(options.isRelay ? { relay: circuitRelayServer(RELAY) } : {}),
    },
    start: false,
  })
  if (captured.components === undefined) throw new TypeError('Unsupported version of libp2p')
  const onFound = (listener: (peer: PeerInfo) => void) => {
    captured.found = listener
  }
  const host = await startHost({
    ...deps,
    libp2p,
    components: captured.components,
    sessions,
    traffic,
    gater,
    onFound,
  })
  if (discovery !== undefined) runDiscovery(discovery, libp2p, deps.log)
  return host
}

function runDiscovery(discovery: MdnsDiscovery, libp2p: Libp2p, log: Log): void {
  const ending = new AbortController()
  libp2p.addEventListener('stop', () => ending.abort(), { once: true })
  discovery
    .run(() => libp2p.status === 'started', ending.signal)
    .catch((error: unknown) => log.warn({ error }, 'mDNS discovery has stopped'))
}

async function configOf(
  { seed, options, serveHttp, clock }: Libp2pHostDeps,
  sessions: Sessions,
  { handshakes }: HostGater,
  discovery: MdnsDiscovery | undefined,
): Promise<Libp2pOptions> {
  const isRelayed = options.isRelay || typeof options.relays === 'function' || options.relays.length > 0
  const maxStreams = isRelayed ? MAX_STREAMS_WITH_RELAY : MAX_STREAMS_PER_CONNECTION
  const streams = { inactivityTimeout: Number.POSITIVE_INFINITY, maxReadBufferLength: 2 * STREAM_WINDOW_BYTES }
  const plain = tcp({ maxConnections: MAX_CONNECTIONS })
  const direct: typeof plain =
    serveHttp === undefined ? plain : (components) => sharePort(plain(components), { serveHttp, handshakes, clock })
  return {
    privateKey: await generateKeyPairFromSeed('Ed25519', seed),
    addresses: { listen: [...options.listen], announce: [...options.announce] },
    transports: [direct, relayedTransport(sessions)],
    connectionEncrypters: [noiseWithNativeCiphers()],
    streamMuxers: [
      yamuxWithFewWindowUpdates({
        enableKeepAlive: false,
        maxInboundStreams: maxStreams,
        maxOutboundStreams: maxStreams,
        streamOptions: {
          ...streams,
          initialStreamWindowSize: STREAM_WINDOW_BYTES,
          maxStreamWindowSize: STREAM_WINDOW_BYTES,
        },
      }),
    ],
    // Pings on the control stream detect silence with a tenth of the traffic.
    connectionMonitor: { enabled: false },
    connectionManager: {
      maxConnections: MAX_CONNECTIONS,
      // The gater limits handshakes for each network; with this single limit, one host could block the port.
      maxIncomingPendingConnections: MAX_CONNECTIONS,
      inboundConnectionThreshold: MAX_NEW_PER_SECOND,
      dialTimeout: stretched(clock, DIAL_TIMEOUT_MS),
      addressDialTimeout: stretched(clock, ADDRESS_TIMEOUT_MS),
      inboundUpgradeTimeout: stretched(clock, DIAL_TIMEOUT_MS),
      reconnectRetries: 0,
    },
    transportManager: { faultTolerance: FaultTolerance.NO_FATAL },
    peerDiscovery: discovery === undefined ? [] : [discovery.create],
  }
}
