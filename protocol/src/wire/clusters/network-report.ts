import { type Static, Type } from 'typebox'
import { MAX_REASON_LENGTH } from '../common.ts'
import { ClusterLabel, MachineName } from './labels.ts'
import { OverlayNetwork, Port } from './network.ts'

/** Maximum number of peers in one machine's report. */
export const MAX_REPORTED_PEERS = 32

/** A dotted IPv4 address. */
export const Ipv4Address = Type.String({ pattern: '^[0-9]{1,3}(\\.[0-9]{1,3}){3}$', description: 'an IPv4 address' })

/** A gateway's public address, and its port that is forwarded to one machine: TCP to ssh, and UDP to WireGuard. */
export const ForwardedEndpoint = Type.Object({ address: Ipv4Address, port: Port })
export type ForwardedEndpoint = Static<typeof ForwardedEndpoint>

/**
 * How packets travel between two machines, best first.
 * - `private`: directly, within one cloud
 * - `public`: directly, to or from a public address
 * - `hub`: forwarded by a hub
 * - `mesh`: inside the agents' own TCP connections, which is slow
 * - `none`: the peer does not respond on any path
 */
export const NETWORK_PATHS = ['private', 'public', 'hub', 'mesh', 'none'] as const
export const NetworkPath = Type.Enum(NETWORK_PATHS)
export type NetworkPath = Static<typeof NetworkPath>

/** The measured path from a machine to one of its peers. */
export const PeerPath = Type.Object({
  service: ClusterLabel,
  cloud: ClusterLabel,
  slot: Type.Integer({ minimum: 0, maximum: 2 ** 31 - 1 }),
  path: NetworkPath,
  /** Present on the peer that forwards this machine's packets to all machines without a direct path. */
  isHub: Type.Optional(Type.Literal(true)),
  /** Round-trip time. Absent until it has been measured, and if the path is `none`. */
  latencyMs: Type.Optional(Type.Number({ minimum: 0, maximum: 60_000 })),
  /** Size in bytes of the largest IP packet that got through the tunnel in both directions. Absent until measured. */
  mtu: Type.Optional(Type.Integer({ minimum: 0, maximum: 65_535 })),
  /** Why no better path is used, as a lower-case clause such as `UDP to 203.0.113.10:51820 gets no response`. */
  blocked: Type.Optional(Type.String({ maxLength: MAX_REASON_LENGTH })),
})
export type PeerPath = Static<typeof PeerPath>

/** A machine's view of the overlay network. Problems are the `network-` conditions of its health. */
export const NetworkReport = Type.Object({
  /** Absent while the machine has no working WireGuard interface. */
  implementation: Type.Optional(Type.Enum(['kernel', 'wireguard-go'])),
  /** The address at which other clouds reach this machine. Absent unless it is public. */
  publicAddress: Type.Optional(Ipv4Address),
  /** Its WireGuard port there, if a gateway forwards one. */
  publicPort: Type.Optional(Port),
  /** Its hub first, then the other fixed machines that it connects to, then the worker with the worst path in each cloud. */
  peers: Type.Array(PeerPath, { maxItems: MAX_REPORTED_PEERS }),
})
export type NetworkReport = Static<typeof NetworkReport>

/** Maximum number of links in one cloud's report. */
export const MAX_CLOUD_LINKS = 128

/** The paths of one kind from a cloud's machines to those in `cloud`. `latencyMs` is their median, `mtu` their minimum. */
export const CloudLink = Type.Object({
  ...Type.Omit(PeerPath, ['service', 'slot']).properties,
  /** The two ends of one of these paths. */
  from: MachineName,
  to: MachineName,
  /** Number of paths. */
  count: Type.Integer({ minimum: 1 }),
})
export type CloudLink = Static<typeof CloudLink>

/** A cloud agent's summary of its machines' network reports. Its size does not depend on their number. */
export const CloudNetwork = Type.Object({
  ...Type.Pick(OverlayNetwork, ['range', 'port']).properties,
  /** Number of machines with each implementation of WireGuard. */
  kernel: Type.Integer({ minimum: 0 }),
  wireguardGo: Type.Integer({ minimum: 0 }),
  /** Worst first. */
  links: Type.Array(CloudLink, { maxItems: MAX_CLOUD_LINKS }),
})
export type CloudNetwork = Static<typeof CloudNetwork>
