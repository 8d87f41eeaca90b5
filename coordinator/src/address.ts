import { isIPv4, isIPv6 } from 'node:net'
import { isInRange } from '@muster/protocol/network/addresses.ts'
import ipaddr from 'ipaddr.js'

/**
 * Normalizes an IP address by removing the port, brackets, quotes and zone that proxies add. IPv4-mapped and NAT64
 * addresses become IPv4. Other text is returned unchanged.
 */
export function plainAddress(text: string): string {
  const bare = text.trim().replace(/^"(.*)"$/, '$1')
  const bracketed = /^\[([^\]]*)\](?::\d{1,5})?$/.exec(bare)?.[1]
  const address = withoutZone(bracketed ?? bare)
  if (!isIPv4(address) && !isIPv6(address)) {
    const portless = withoutZone(address.replace(/:\d{1,5}$/, ''))
    return isIPv4(portless) || isIPv6(portless) ? plainAddress(portless) : bare
  }
  return isIPv4(address) ? address : (embeddedIPv4(address) ?? address.toLowerCase())
}

/**
 * Returns an address's network for rate limiting: the IPv4 /24 or IPv6 /48, roughly one site or one street. Text that
 * is not an address is its own network.
 */
export function networkOf(address: string): string {
  const plain = plainAddress(address)
  if (isIPv4(plain)) return `${ipaddr.IPv4.networkAddressFromCIDR(`${plain}/24`)}/24`
  return isIPv6(plain) ? `${leadingGroups(plain, 3)}::/48` : plain
}

/** Returns the key of one host: the IPv4 address, or the IPv6 /64, because one IPv6 host has many addresses. */
export function hostOf(address: string): string {
  const plain = plainAddress(address)
  return isIPv6(plain) ? `${leadingGroups(plain, 4)}::/64` : plain
}

function withoutZone(address: string): string {
  return address.replace(/%.*$/, '')
}

/** The IPv4 address in `::ffff:0:0/96` or `64:ff9b::/96`. */
function embeddedIPv4(address: string): string | undefined {
  const isEmbedded = ['::ffff:0:0/96', '64:ff9b::/96'].some((range) => isInRange(address, range))
  return isEmbedded ? ipaddr.IPv6.parse(address).toByteArray().slice(-4).join('.') : undefined
}

/** Zero groups are written out, because stored locations have that form. */
function leadingGroups(address: string, count: number): string {
  return ipaddr.IPv6.parse(address).toNormalizedString().split(':', count).join(':')
}
