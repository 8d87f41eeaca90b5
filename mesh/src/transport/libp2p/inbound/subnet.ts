import type { Multiaddr } from '@multiformats/multiaddr'

const IP4 = 4
const IP6 = 41
/** Providers assign a /56 to one customer, who can use all addresses in it. */
const IP6_PREFIX_BYTES = 7
const MAPPED_IP4 = '00000000000000000000ffff'

/**
 * Returns the part of an address that one party controls: the whole IPv4 address, or the /56 of an IPv6 address. All
 * other addresses are one subnet.
 */
export function subnetOf(address: Multiaddr): string {
  const [code, ...rest] = address.bytes
  const hex = Buffer.from(rest.slice(0, 16)).toString('hex')
  if (code === IP4) return hex.slice(0, 8)
  if (code !== IP6) return ''
  return hex.startsWith(MAPPED_IP4) ? hex.slice(MAPPED_IP4.length) : hex.slice(0, 2 * IP6_PREFIX_BYTES)
}

/** Returns the entries of the subnet with the most entries, in their order. */
export function largestGroup<T>(entries: readonly T[], networkOfEntry: (entry: T) => string): readonly T[] {
  let largest: readonly T[] = []
  for (const share of Map.groupBy(entries, networkOfEntry).values()) if (share.length > largest.length) largest = share
  return largest
}
