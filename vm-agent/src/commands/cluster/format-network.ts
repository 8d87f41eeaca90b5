import { printable } from '@muster/protocol/encoding/printable.ts'
import { textTable } from '@muster/protocol/format/text-table.ts'
import type { NetworkMessage } from '../../control/messages.ts'
import type { NetworkStatus } from '../../network/network-status.ts'

/** Summarizes the overlay network: the interface and the way to the hub in one line, then one line per problem. */
export function networkSummary({
  address,
  implementation,
  publicAddress,
  publicPort,
  port,
  peers,
  problems,
}: NetworkStatus) {
  const hub = peers.find(({ isHub }) => isHub === true)
  const parts = [
    implementation === undefined ? `${address} (no WireGuard interface yet)` : `${address} (${implementation})`,
    ...(publicAddress === undefined ? [] : [`public at ${publicAddress}:${publicPort ?? port}`]),
    ...(hub === undefined ? [] : [`${hub.path} path to the hub ${hub.name}`]),
  ]
  return [parts.join(', '), ...problems].map(printable)
}

/** Formats the output of `muster-agent network`. */
export function networkLines({ network, unconnected }: NetworkMessage): readonly string[] {
  if (network === null) return ['This machine uses no overlay network.']
  const rows = network.peers.map(({ name, isHub, address, path, latencyMs, mtu, blocked }) => [
    isHub === true ? `${name} (hub)` : name,
    address,
    path === 'mesh' ? 'mesh (slow)' : path,
    latencyMs === undefined ? '' : `${latencyMs} ms`,
    `${mtu ?? ''}`,
    blocked ?? '',
  ])
  return [
    ...networkSummary(network),
    ...(rows.length === 0 ? [] : ['', ...textTable(['MACHINE', 'ADDRESS', 'PATH', 'LATENCY', 'MTU', 'BLOCKED'], rows)]),
    ...(unconnected.length === 0 ? [] : ['', `No direct link to ${printable(unconnected.join(', '))} yet.`]),
  ]
}
