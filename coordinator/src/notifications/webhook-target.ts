import { Resolver } from 'node:dns/promises'
import { isIP, type LookupFunction } from 'node:net'
import ipaddr from 'ipaddr.js'
import { DeliveryError } from './delivery-error.ts'

/** Resolves a host name to its IPv4 and IPv6 addresses; empty if it has none. */
export type Resolve = (host: string, signal: AbortSignal) => Promise<readonly string[]>

const GLOBAL_UNICAST = ipaddr.parseCIDR('2000::/3')
/** Azure's host services, which are internal although the address is public. */
const AZURE_WIRE_SERVER = '168.63.129.16'
const ALLOW_HINT = 'The operator can allow the host with "webhook-allowed-hosts".'
const INTERNAL = `Webhooks cannot reach internal addresses. ${ALLOW_HINT}`

/** Whether an IP address is on the public internet. No IPv6 form that embeds an IPv4 address is. */
export function isPublicAddress(text: string): boolean {
  const address = ipaddr.parse(text)
  if (address.range() !== 'unicast') return false
  return address.kind() === 'ipv4' ? text !== AZURE_WIRE_SERVER : address.match(GLOBAL_UNICAST)
}

/** Whether the operator has exempted a URL's host from the checks. */
export function isAllowedHost({ protocol, hostname, port }: URL, allowedHosts: readonly string[]): boolean {
  const withPort = `${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`
  return allowedHosts.includes(hostname) || allowedHosts.includes(withPort)
}

/** Explains why a URL cannot be a webhook, without repeating it. Host names are checked by `publicLookup`. */
export function findUrlProblem(text: string, allowedHosts: readonly string[]): string | undefined {
  const url = URL.parse(text)
  if (url === null || !/^https?:$/.test(url.protocol)) return 'The webhook URL must start with https://.'
  if (isAllowedHost(url, allowedHosts)) return undefined
  // The URL parser has normalized spellings such as 0x7f.1 and 2130706433.
  const host = url.hostname.replaceAll(/[[\]]/g, '')
  if (isIP(host) === 0 ? /(^|\.)localhost\.?$/.test(host) : !isPublicAddress(host)) return INTERNAL
  return url.protocol === 'https:' ? undefined : `The webhook URL must start with https://. ${ALLOW_HINT}`
}

/**
 * A socket's `lookup` that fails unless all addresses are public. The socket connects to the addresses that were
 * checked, so DNS rebinding has no second query to exploit. The socket must use `autoSelectFamily`.
 */
export function publicLookup(resolve: Resolve, signal: AbortSignal): LookupFunction {
  const check = async (host: string) => {
    const addresses = await resolve(host, signal)
    // One message for both cases, so that users cannot discover internal names.
    if (addresses.length === 0 || !addresses.every(isPublicAddress)) {
      throw new DeliveryError('forbidden', `The host name is unknown or internal. Check the URL. ${ALLOW_HINT}`)
    }
    return addresses.map((address) => ({ address, family: isIP(address) }))
  }
  return (host, _options, callback) => {
    check(host).then(
      (addresses) => callback(null, addresses),
      (error: Error) => callback(error, []),
    )
  }
}

/** Queries DNS directly. With `getaddrinfo`, a slow name server would block threads that all other lookups need. */
export const resolveInDns: Resolve = async (host, signal) => {
  const resolver = new Resolver({ timeout: 3000, tries: 2 })
  signal.addEventListener('abort', () => resolver.cancel(), { once: true })
  const results = await Promise.allSettled([resolver.resolve4(host), resolver.resolve6(host)])
  return results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []))
}
