import { isIP } from 'node:net'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { isInRange } from '@muster/protocol/network/addresses.ts'

/** Environment variables, of which `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY` are read in either case. */
export type ProxyEnvironment = Readonly<Record<string, string | undefined>>

/** This computer and its metadata service, which a proxy would confuse with its own. */
const NEVER_PROXIED = 'localhost,127.0.0.0/8,::1,169.254.0.0/16,fd00:ec2::254'

/** A proxy variable that cannot be used, or a proxy that refuses a connection. */
export class ProxyError extends CodedError<'invalid-proxy' | 'proxy-failed'> {}

/**
 * Returns the proxy for a URL, or undefined for a direct connection. As in curl, lowercase variables win.
 *
 * @throws {ProxyError} the variable is not the URL of a supported kind of proxy
 */
export function proxyFor(url: string, environment: ProxyEnvironment = process.env): URL | undefined {
  const target = new URL(url)
  const firstSet = (...names: readonly string[]) =>
    names.flatMap((name) => [name, name.toUpperCase()]).find((name) => environment[name])
  const variable = firstSet(`${target.protocol.slice(0, -1)}_proxy`, 'all_proxy')
  if (variable === undefined) return undefined
  const exceptions = `${NEVER_PROXIED},${environment[firstSet('no_proxy') ?? ''] ?? ''}`.toLowerCase()
  if (exceptions.split(/[\s,]+/).some((exception) => isExempt(target, exception))) return undefined
  const value = environment[variable] ?? ''
  const proxy = URL.parse(value.includes('://') ? value : `http://${value}`)
  if (proxy !== null && /^(https?|socks(5h?)?):$/.test(proxy.protocol)) return proxy
  // The value is not quoted, because it may contain a password.
  throw new ProxyError('invalid-proxy', `${variable} is not the URL of an HTTP or SOCKS5 proxy`, {
    hint: 'Use a URL such as http://proxy.example.org:3128 or socks5h://localhost:1080.',
  })
}

/** Matches one entry of `NO_PROXY`: `*`, a domain with its subdomains, an address or a CIDR block, with an optional port. */
function isExempt(target: URL, exception: string): boolean {
  if (exception === '*') return true
  const [, name = exception, port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(exception) ?? []
  if (port !== undefined && port !== (target.port || (target.protocol === 'https:' ? '443' : '80'))) return false
  const host = withoutBrackets(target.hostname)
  const [network = '', bits] = withoutBrackets(name).split('/')
  if (isIP(host) === 0) {
    const domain = name.replace(/^\*?\./, '')
    return domain !== '' && (host === domain || host.endsWith(`.${domain}`))
  }
  return isInRange(host, `${network}/${bits || (isIP(host) === 4 ? 32 : 128)}`)
}

/** Converts a URL's host name to a socket's. */
export function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1')
}
