import { createHash } from 'node:crypto'
import { GATEWAY_PORTS, type GatewayPorts } from '../../cloud/infrastructure.ts'
import type { Devices } from './instance-request.ts'

/** Configuration key of a gateway's profile, with the first of the host's ports that the gateway has. */
export const FIRST_PORT_KEY = 'user.muster-first-port'

const FORWARDED_PORTS = GATEWAY_PORTS.forwarded.last - GATEWAY_PORTS.forwarded.first + 1
/** How many consecutive ports of the host a gateway has. */
export const BLOCK_PORTS = 4 + FORWARDED_PORTS
/** The blocks lie below Kubernetes' node ports and the kernel's ephemeral ports. */
const BLOCKS = { first: 20_000, spacing: 40, count: 250 }

/**
 * Chooses the first of a gateway's ports on the host. The search starts at a hash of the gateway's ID, because a client
 * may be unable to see the gateways of other projects.
 *
 * @param taken - the first ports of other gateways
 * @returns undefined if all blocks are taken
 */
export function chooseFirstPort(gateway: string, taken: readonly number[]): number | undefined {
  const start = digestOf(gateway).readUInt32BE()
  return Array.from(
    { length: BLOCKS.count },
    (_, index) => BLOCKS.first + ((start + index) % BLOCKS.count) * BLOCKS.spacing,
  ).find((first) => taken.every((other) => Math.abs(other - first) >= BLOCK_PORTS))
}

/** Assigns a block of ports. */
export function portsFrom(first: number): GatewayPorts {
  const forwarded = { first: first + 4, last: first + BLOCK_PORTS - 1 }
  return { ssh: first, coordinator: first + 1, mesh: first + 2, agent: first + 3, forwarded }
}

/** A MAC address that is the same for every instance of a gateway, so that DHCP gives it the same address. */
export function macAddressOf(gateway: string): string {
  const octets = [...digestOf(gateway).subarray(4, 9)].map((octet) => octet.toString(16).padStart(2, '0'))
  return ['02', ...octets].join(':')
}

/**
 * Returns the proxy devices that publish a gateway's ports on an address of the host. In NAT mode, they work for virtual
 * machines too, and the packets arrive on the gateway's network interface, from where it can forward them.
 */
export function proxyDevices(listenAddress: string, ports: GatewayPorts, hasCoordinator: boolean): Devices {
  const proxy = (protocol: string, outside: number | string, inside = outside) => ({
    type: 'proxy',
    nat: 'true',
    listen: `${protocol}:${listenAddress}:${outside}`,
    // The wildcard stands for the instance's static address.
    connect: `${protocol}:0.0.0.0:${inside}`,
  })
  const forwarded = `${ports.forwarded.first}-${ports.forwarded.last}`
  return {
    'muster-ssh': proxy('tcp', ports.ssh, GATEWAY_PORTS.ssh),
    'muster-agent': proxy('tcp', ports.agent),
    'muster-forwarded-tcp': proxy('tcp', forwarded),
    'muster-forwarded-udp': proxy('udp', forwarded),
    ...(hasCoordinator && {
      'muster-coordinator': proxy('tcp', ports.coordinator),
      'muster-mesh': proxy('tcp', ports.mesh),
    }),
  }
}

function digestOf(gateway: string): Buffer {
  return createHash('sha256').update(gateway).digest()
}
