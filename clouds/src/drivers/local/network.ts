/*
 * A machine has two network cards. The first leads to QEMU's NAT, which isolates machines from each other. The second
 * leads to the hub, a QEMU without a guest that repeats each frame to all other machines.
 *
 * - Frames travel over Unix sockets in a private folder, so other users cannot join, as they could with multicast.
 * - The sockets are connectionless, so the hub and the machines can restart in any order.
 * - Both cards have the same address, because the VM agent publishes that of its default route. The hub's narrower subnet
 *   decides which card a packet takes.
 */

/** The hub's folder, next to `machines`. */
export const HUB_FOLDER = 'network'
/** The hub's ports. Each machine takes one. */
export const HUB_PORTS: readonly number[] = Array.from({ length: 16 }, (_, port) => port)
/** The first release of QEMU with `-netdev dgram`. */
export const MIN_QEMU_VERSION = '7.2'

/** QEMU gives the first card this address. */
const NAT_MAC = '52:54:00:12:34:56'

/** The IPv4 address of the machine at a port of the hub. */
export function addressAt(port: number): string {
  return `10.0.2.${130 + port}`
}

/** QEMU's arguments for the hub, which runs in `HUB_FOLDER`. */
export function hubArguments(): readonly string[] {
  return HUB_PORTS.flatMap((port) => [
    ['-netdev', datagramLink(`link${port}`, `${port}.hub`, `${port}.machine`)],
    ['-netdev', `hubport,id=port${port},hubid=0,netdev=link${port}`],
  ]).flat()
}

/** QEMU's arguments for a machine's second card. Paths are relative, because those of sockets are limited to 107 bytes. */
export function cardArguments(port: number): readonly string[] {
  const socket = `../../${HUB_FOLDER}/${port}`
  return [
    ['-netdev', datagramLink('hub', `${socket}.machine`, `${socket}.hub`)],
    ['-device', `virtio-net-pci,netdev=hub,mac=${macAt(port)},romfile=,addr=10`],
  ].flat()
}

/** A machine's `network-config` for cloud-init, in version 1, which names the cards with every renderer. */
export function networkConfig(port: number): string {
  const card = (name: string, mac: string, subnet: object) => ({
    type: 'physical',
    name,
    mac_address: mac,
    subnets: [subnet],
  })
  const config = [
    card('nat0', NAT_MAC, { type: 'dhcp4' }),
    card('lan0', macAt(port), { type: 'static', address: `${addressAt(port)}/25` }),
  ]
  return JSON.stringify({ version: 1, config })
}

function macAt(port: number): string {
  return `52:54:00:4d:55:${port.toString(16).padStart(2, '0')}`
}

function datagramLink(id: string, local: string, remote: string): string {
  return `dgram,id=${id},local.type=unix,local.path=${local},remote.type=unix,remote.path=${remote}`
}
