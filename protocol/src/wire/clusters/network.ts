import { type Static, Type } from 'typebox'
import { ClusterLabel } from './labels.ts'

/** The default range. RFC 2544 reserves it for benchmarks, so clouds, VPNs and container runtimes do not use it. */
export const DEFAULT_RANGE = '198.18.0.0/15'
/** WireGuard's customary UDP port. */
export const DEFAULT_WIREGUARD_PORT = 51_820
/** The TCP port of the mesh on public machines. Other machines use any free port. */
export const PUBLIC_MESH_PORT = 4001

/** The gateway's TCP port for a machine's mesh node, given the port for its ssh and WireGuard. */
export function forwardedMeshPort(port: number): number {
  return port + 1
}

/** An IPv4 range in CIDR notation. `parseRange` checks what the pattern cannot. */
export const AddressRange = Type.String({
  pattern: '^[0-9]{1,3}(\\.[0-9]{1,3}){3}/[0-9]{1,2}$',
  description: 'an IPv4 range such as 10.200.0.0/16',
})
/** A TCP or UDP port. */
export const Port = Type.Integer({ minimum: 1, maximum: 65_535 })

/** The definition's `network`. `native` uses the clouds' own addresses. Anything else is a WireGuard overlay. */
export const NetworkSpec = Type.Union([
  Type.Enum(['wireguard', 'native']),
  Type.Object({ range: Type.Optional(AddressRange), port: Type.Optional(Port) }),
])
export type NetworkSpec = Static<typeof NetworkSpec>

const Count = Type.Integer({ minimum: 0, maximum: 2 ** 24 })

/** Consecutive addresses for the slots from `firstSlot` to `firstSlot + size - 1` of one service in one cloud. */
export const AddressBlock = Type.Object({
  service: ClusterLabel,
  /** Absent for a singleton, which keeps its address when it moves. */
  cloud: Type.Optional(ClusterLabel),
  firstSlot: Count,
  size: Count,
  /** Position of the first address within the range. */
  offset: Count,
})
export type AddressBlock = Static<typeof AddressBlock>

/** Maximum number of blocks per cluster. */
export const MAX_BLOCKS = 2048

/** A cluster's overlay network, as its owner has signed it. Every machine's address follows from it and the slot. */
export const OverlayNetwork = Type.Object({
  range: AddressRange,
  port: Port,
  blocks: Type.Array(AddressBlock, { maxItems: MAX_BLOCKS }),
})
export type OverlayNetwork = Static<typeof OverlayNetwork>
