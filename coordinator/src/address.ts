import { isIPv4, isIPv6 } from 'node:net'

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
  if (isIPv4(plain)) return `${plain.split('.').slice(0, 3).join('.')}.0/24`
  return isIPv6(plain) ? `${expandGroups(plain).slice(0, 3).join(':')}::/48` : plain
}

/** Returns the key of one host: the IPv4 address, or the IPv6 /64, because one IPv6 host has many addresses. */
export function hostOf(address: string): string {
  const plain = plainAddress(address)
  return isIPv6(plain) ? `${expandGroups(plain).slice(0, 4).join(':')}::/64` : plain
}

function withoutZone(address: string): string {
  return address.replace(/%.*$/, '')
}

/** The IPv4 address in `::ffff:0:0/96` or `64:ff9b::/96`. */
function embeddedIPv4(address: string): string | undefined {
  const groups = expandGroups(address)
  const prefix = groups.slice(0, 6).join(':')
  if (prefix !== '0:0:0:0:0:ffff' && prefix !== '64:ff9b:0:0:0:0') return undefined
  const [high = 0, low = 0] = groups.slice(6).map((group) => Number.parseInt(group, 16))
  return [high >> 8, high & 255, low >> 8, low & 255].join('.')
}

/** The eight groups of an IPv6 address, in lower case and without leading zeros. */
function expandGroups(address: string): readonly string[] {
  const [head = '', tail] = hexTail(address.toLowerCase()).split('::')
  const left = head === '' ? [] : head.split(':')
  if (tail === undefined) return left.map(shorten)
  const right = tail === '' ? [] : tail.split(':')
  const missing = Math.max(0, 8 - left.length - right.length)
  return [...left, ...Array.from({ length: missing }, () => '0'), ...right].map(shorten)
}

/** Converts a trailing dotted quad to two hex groups. */
function hexTail(address: string): string {
  return address.replace(/(\d+)\.(\d+)\.(\d+)\.(\d+)$/, (_all, ...bytes: string[]) => {
    const [a = 0, b = 0, c = 0, d = 0] = bytes.slice(0, 4).map(Number)
    return `${(a * 256 + b).toString(16)}:${(c * 256 + d).toString(16)}`
  })
}

function shorten(group: string): string {
  return group.replace(/^0+(?=.)/, '')
}
