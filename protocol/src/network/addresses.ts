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
  const octets = text.split('.')
  if (octets.length !== 4 || !octets.every((one) => /^(?:0|[1-9][0-9]{0,2})$/.test(one) && Number(one) < 256))
    return undefined
  return octets.reduce((sum, one) => sum * 256 + Number(one), 0)
}

/** The inverse of `parseAddress`. */
export function formatAddress(address: number): string {
  return [24, 16, 8, 0].map((shift) => (address >>> shift) & 255).join('.')
}

/** Parses `ADDRESS/LENGTH`, ignoring the host bits of the address. Undefined if it is not an IPv4 range. */
export function parseRange(text: string): Range | undefined {
  const [, dotted = '', length] = /^([0-9.]+)\/([0-9]{1,2})$/.exec(text) ?? []
  const address = parseAddress(dotted)
  if (address === undefined || Number(length) > 32) return undefined
  const size = 2 ** (32 - Number(length))
  return { first: address - (address % size), size }
}

/** The number of addresses in ranges in CIDR notation. Undefined if none of them is an IPv4 range. */
export function countAddresses(ranges: readonly (string | undefined)[]): number | undefined {
  return ranges.reduce((sum, range) => sum + (parseRange(range ?? '')?.size ?? 0), 0) || undefined
}

/** Whether two ranges have an address in common. */
export function rangesOverlap(left: Range, right: Range): boolean {
  return left.first < right.first + right.size && right.first < left.first + left.size
}

/** Whether a range in CIDR notation contains a dotted address. False if either is malformed. */
export function isInRange(address: string, range: string): boolean {
  const [first, parsed] = [parseAddress(address), parseRange(range)]
  return first !== undefined && parsed !== undefined && rangesOverlap({ first, size: 1 }, parsed)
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
