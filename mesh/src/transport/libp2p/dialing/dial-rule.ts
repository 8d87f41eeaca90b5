import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { isInRange } from '@muster/protocol/network/addresses.ts'
import type { Interfaces } from './addresses.ts'

/** Never dialed: link-local, multicast, reserved and unspecified addresses, and the metadata services of clouds. */
const NEVER = [
  ...['0.0.0.0/8', '169.254.0.0/16', '192.0.0.0/24', '224.0.0.0/4', '240.0.0.0/4'],
  ...['100.100.100.200/32', '168.63.129.16/32', '::/128', 'fe80::/10', 'ff00::/8', 'fd00:ec2::/32'],
]
/** Private ranges: dialed only if this node has an address in the same range. */
const INNER = [
  ...[['127.0.0.0/8', '::1/128'], ['10.0.0.0/8'], ['172.16.0.0/12'], ['192.168.0.0/16'], ['100.64.0.0/10']],
  ['fc00::/7'],
]
/** IPv6 ranges that embed an IPv4 address: mapped, translated (NAT64), 6to4 and Teredo. Members do not use them. */
const TRANSLATED = ['::ffff:0:0/96', '::/96', '64:ff9b::/96', '64:ff9b:1::/48', '2002::/16', '2001::/32']

/** Whether an IP address may be dialed. */
export type DialRule = (ip: string) => boolean

/**
 * Creates the rule for a node that dials addresses from untrusted parties. It only dials into private networks of which
 * it is part, so that no one can use it to probe networks they cannot reach themselves.
 *
 * @param listen - multiaddrs; loopback counts if the node listens nowhere else
 */
export function createDialRule(listen: readonly string[], interfaces: Interfaces): DialRule {
  const own = ownAddresses(listen, interfaces)
  const allowed = INNER.filter((range) => own.some((ip) => contains(range, ip)))
  return (ip) => {
    if (isIP(ip) === 0 || contains(NEVER, ip)) return false
    const isLoopback = contains(INNER[0], ip)
    if (isIP(ip) === 6 && !isLoopback && contains(TRANSLATED, ip)) return false
    const inner = INNER.find((range) => contains(range, ip))
    return inner === undefined || allowed.includes(inner)
  }
}

/**
 * Filters addresses by the rule. Names are resolved once and dialed by IP address, as the next lookup might return
 * another.
 */
export async function allowedAddresses(
  addresses: readonly Multiaddr[],
  mayDial: DialRule,
  resolve: (name: string, family: 0 | 4 | 6) => Promise<readonly string[]> = resolveHost,
): Promise<readonly Multiaddr[]> {
  const found = await Promise.all(
    addresses.map(async (address) => {
      const [, kind = '', host = '', ...rest] = address.toString().split('/')
      if (kind === 'ip4' || kind === 'ip6') return mayDial(host) ? [address] : []
      const family = { dns: 0, dns4: 4, dns6: 6 }[kind]
      if (family !== 0 && family !== 4 && family !== 6) return []
      const ips = await resolve(host, family).catch(() => [])
      return ips.filter(mayDial).map((ip) => multiaddr(`/ip${isIP(ip)}/${ip}/${rest.join('/')}`))
    }),
  )
  return found.flat()
}

async function resolveHost(name: string, family: 0 | 4 | 6): Promise<readonly string[]> {
  return (await lookup(name, { all: true, family })).map(({ address }) => address)
}

function ownAddresses(listen: readonly string[], interfaces: Interfaces): readonly string[] {
  const named = listen.map((address) => address.split('/')[2] ?? '')
  const isEverywhere = named.some((host) => host === '0.0.0.0' || host === '::')
  const all = isEverywhere ? Object.values(interfaces).flatMap((entries) => entries ?? []) : []
  const outer = [...named, ...all.filter(({ internal }) => !internal).map(({ address }) => address)].filter(
    (ip) => !contains(INNER[0], ip) && !contains(NEVER, ip),
  )
  return outer.length > 0 ? outer : ['127.0.0.1']
}

function contains(ranges: readonly string[] | undefined, ip: string): boolean {
  return ranges?.some((range) => isInRange(ip, range)) === true
}
