import ipaddr from 'ipaddr.js'
import type { ClusterSlot } from '../wire/clusters/clusters.ts'
import type { OverlayNetwork } from '../wire/clusters/network.ts'

/** Name of the overlay's interface on every machine. */
export const OVERLAY_INTERFACE = 'muster0'
/** The overlay's MTU in bytes. It is low enough to fit into a cloud's own tunnels. */
export const OVERLAY_MTU = 1280
/** Ranges in which no machine has an address: "this network", loopback, link-local, and multicast and above. */
export const UNUSABLE_RANGES = ['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/3'] as const

/** An IPv4 range: its first address as an unsigned number, and how many addresses it has. */
export interface Range {
  readonly first: number
  readonly size: number
}

/** Converts a dotted IPv4 address to an unsigned number. Undefined for anything else. */
export function parseAddress(text: string): number | undefined {
  // The library also accepts the octal, hexadecimal and shortened forms, which programs read differently.
  return ipaddr.IPv4.isValidFourPartDecimal(text) ? numberOf(ipaddr.IPv4.parse(text)) : undefined
}

function numberOf({ octets }: ipaddr.IPv4): number {
  return octets.reduce((sum, one) => sum * 256 + one, 0)
}

/** The inverse of `parseAddress`. */
export function formatAddress(address: number): string {
  return [24, 16, 8, 0].map((shift) => (address >>> shift) & 255).join('.')
}

/** Parses `ADDRESS/LENGTH`, ignoring the host bits of the address. Undefined if it is not an IPv4 range. */
export function parseRange(text: string): Range | undefined {
  if (!ipaddr.IPv4.isValidCIDRFourPartDecimal(text)) return undefined
  const [address, length] = ipaddr.IPv4.parseCIDR(text)
  const size = 2 ** (32 - length)
  return { first: numberOf(address) - (numberOf(address) % size), size }
}

/** The number of addresses in ranges in CIDR notation. Undefined if none of them is an IPv4 range. */
export function countAddresses(ranges: readonly (string | undefined)[]): number | undefined {
  return ranges.reduce((sum, range) => sum + (parseRange(range ?? '')?.size ?? 0), 0) || undefined
}

/** Whether two ranges have an address in common. */
export function rangesOverlap(left: Range, right: Range): boolean {
  return left.first < right.first + right.size && right.first < left.first + left.size
}

/** Whether a range in CIDR notation contains an address of the same IP version. False if either is malformed. */
export function isInRange(address: string, range: string): boolean {
  const { IPv4, IPv6 } = ipaddr
  if (address.includes(':') !== range.includes(':')) return false
  if (address.includes(':'))
    return IPv6.isValid(address) && IPv6.isValidCIDR(range) && IPv6.parse(address).match(IPv6.parseCIDR(range))
  const isValid = IPv4.isValidFourPartDecimal(address) && IPv4.isValidCIDRFourPartDecimal(range)
  return isValid && IPv4.parse(address).match(IPv4.parseCIDR(range))
}

/** A slot's address in the overlay; the same for all its generations. Undefined if no block covers the slot. */
export function overlayAddress(
  { range, blocks }: Pick<OverlayNetwork, 'range' | 'blocks'>,
  { service, cloud, slot }: Pick<ClusterSlot, 'service' | 'cloud' | 'slot'>,
): string | undefined {
  const block = blocks.find(
    (one) =>
      one.service === service &&
      (one.cloud ?? cloud) === cloud &&
      slot >= one.firstSlot &&
      slot < one.firstSlot + one.size,
  )
  const parsed = parseRange(range)
  if (block === undefined || parsed === undefined) return undefined
  const offset = block.offset + slot - block.firstSlot
  return offset < parsed.size ? formatAddress(parsed.first + offset) : undefined
}

/** The inverse of `overlayAddress`. `cloud` is undefined for a singleton. */
export function slotOfAddress(
  { range, blocks }: Pick<OverlayNetwork, 'range' | 'blocks'>,
  address: string,
): { readonly service: string; readonly cloud: string | undefined; readonly slot: number } | undefined {
  if (!isInRange(address, range)) return undefined
  const offset = (parseAddress(address) ?? 0) - (parseRange(range)?.first ?? 0)
  const block = blocks.find((one) => offset >= one.offset && offset < one.offset + one.size)
  return block && { service: block.service, cloud: block.cloud, slot: block.firstSlot + offset - block.offset }
}

/** `host:port`, with brackets around an IPv6 address. */
export function hostPort(address: string, port: number): string {
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
}
