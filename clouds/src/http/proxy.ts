import { type ClientRequestArgs, Agent as HttpAgent } from 'node:http'
import { type AgentOptions, Agent as HttpsAgent } from 'node:https'
import { BlockList, isIP, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'
import { SocksClient } from 'socks'
import { CloudError } from '../cloud/cloud-error.ts'

/** Environment variables, of which `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY` are read in either case. */
export type ProxyEnvironment = Readonly<Record<string, string | undefined>>

/** This computer and its metadata service, which a proxy would confuse with its own. */
const NEVER_PROXIED = 'localhost,127.0.0.0/8,::1,169.254.0.0/16,fd00:ec2::254'
const SOCKS_PORT = 1080

/**
 * Returns the proxy for a URL, or undefined for a direct connection. As in curl, lowercase variables win.
 *
 * @throws {CloudError} invalid - the variable is not the URL of a supported kind of proxy
 */
export function proxyFor(url: string, environment: ProxyEnvironment): URL | undefined {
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
  throw new CloudError('invalid', `${variable} is not the URL of an HTTP or SOCKS5 proxy`, {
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
  const [family, maxBits] = isIP(host) === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const)
  if (isIP(network) !== isIP(host) || !/^\d*$/.test(bits ?? '') || Number(bits) > maxBits) return false
  const block = new BlockList()
  block.addSubnet(network, bits ? Number(bits) : maxBits, family)
  return block.check(host, family)
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1')
}

/** Returns an agent that reaches a URL through its proxy, or undefined if it has none. @throws {CloudError} invalid */
export function proxyAgentFor(url: string, environment: ProxyEnvironment): HttpAgent | undefined {
  const proxy = proxyFor(url, environment)
  return proxy === undefined ? undefined : createAgent(url.startsWith('https:'), proxy, {})
}

/** Creates an agent that connects directly, or through a proxy. TLS is always end to end. */
export function createAgent(isTls: boolean, proxy: URL | undefined, options: AgentOptions): HttpAgent {
  const Agent = isTls ? HttpsAgent : HttpAgent
  if (proxy === undefined) return new Agent(options)
  if (proxy.protocol.startsWith('http')) {
    return new Agent({ ...options, proxyEnv: { HTTP_PROXY: proxy.href, HTTPS_PROXY: proxy.href } })
  }
  const agent = new Agent(options)
  agent.createConnection = (target: ClientRequestArgs, done?: (error: Error | null, socket: Duplex) => void) => {
    connectSocks(proxy, target)
      .then((socket) => (isTls ? startTls(socket, target as ConnectionOptions) : socket))
      .then(
        (socket) => done?.(null, socket),
        (error: Error) => done?.(error, undefined as never),
      )
    return undefined
  }
  return agent
}

/** The proxy resolves the name, also for `socks5://`: behind a jump host, this computer often cannot. */
async function connectSocks(proxy: URL, { host, port }: ClientRequestArgs): Promise<Socket> {
  const login = { userId: decodeURIComponent(proxy.username), password: decodeURIComponent(proxy.password) }
  const { socket } = await SocksClient.createConnection({
    command: 'connect',
    proxy: { type: 5, host: withoutBrackets(proxy.hostname), port: Number(proxy.port || SOCKS_PORT), ...login },
    destination: { host: host ?? '', port: Number(port) },
  }).catch(({ message }: Error) => {
    // The library's error carries its options, including the password.
    throw new Error(message)
  })
  return socket
}

function startTls(socket: Socket, options: ConnectionOptions): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const secure = connectTls({ ...options, socket }, () => resolve(secure.off('timeout', onTimeout)))
    const onTimeout = () => secure.destroy(new Error('the TLS handshake timed out'))
    secure.setTimeout(options.timeout ?? 0).once('timeout', onTimeout)
    secure.once('error', reject)
  })
}
