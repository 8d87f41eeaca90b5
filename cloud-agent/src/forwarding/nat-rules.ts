import { forwardedMeshPort, PUBLIC_MESH_PORT } from '@muster/protocol/wire/clusters/network.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { ForwardingSettings } from '../config/agent-settings.ts'
import { type Forward, firstPortsOf } from './forwarding-table.ts'
import { isOtherHost } from './public-machines.ts'

/** Family and name of the nftables table. */
export const NAT_TABLE = ['ip', 'muster_forward'] as const
const SSH_PORT = 22

/** What the root process knows by itself, without trusting the agent. */
export interface NatHost {
  readonly ports: ForwardingSettings['ports']
  readonly addresses: readonly string[]
  /** Whether ssh goes through the bastion instead. */
  readonly hasBastion?: boolean
}

/** Drops the entries that would take over another port of this host, or lead to this host or to its metadata service. */
export function allowedForwards(table: readonly Forward[], { ports, addresses }: NatHost): readonly Forward[] {
  return firstPortsOf(ports).flatMap((port) => {
    const { target, wireguardPort } = table.find((one) => one.port === port) ?? {}
    return target !== undefined && isOtherHost(target, addresses)
      ? { port, target, ...withoutUndefined({ wireguardPort }) }
      : []
  })
}

/** Formats the input of `nft -f` that atomically replaces the table. @param table - from `allowedForwards` */
export function formatRules(table: readonly Forward[], { ports, addresses, hasBastion }: NatHost): string {
  const rule = (protocol: string, from: number, target: string, to: number) =>
    `ip daddr { ${addresses.join(', ')} } ${protocol} dport ${from} dnat to ${target}:${to}`
  const translations = (addresses.length === 0 ? [] : table).flatMap(({ port, target, wireguardPort }) => [
    ...(hasBastion === true ? [] : [rule('tcp', port, target, SSH_PORT)]),
    ...(wireguardPort === undefined
      ? []
      : [rule('udp', port, target, wireguardPort), rule('tcp', forwardedMeshPort(port), target, PUBLIC_MESH_PORT)]),
  ])
  // Port security drops packets with a foreign source address, and responses must return through this host.
  const masquerades = ['tcp', 'udp'].map(
    (protocol) =>
      `meta l4proto ${protocol} ct status dnat ct original proto-dst ${ports.first}-${ports.last} masquerade`,
  )
  const name = NAT_TABLE.join(' ')
  // Declaring the table first lets the deletion succeed if it does not exist.
  return `table ${name}
delete table ${name}
table ${name} {
  chain prerouting {
    type nat hook prerouting priority -100;
    ${translations.join('\n    ')}
  }
  chain postrouting {
    type nat hook postrouting priority 100;
    ${masquerades.join('\n    ')}
  }
}
`
}
