import { addAbortListener, once } from 'node:events'
import type { Agent, ClientRequest, ClientRequestArgs, IncomingMessage } from 'node:http'
import { isIP, type LookupFunction } from 'node:net'
import type { Duplex, Readable } from 'node:stream'
import type { ConnectionOptions, TLSSocket } from 'node:tls'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { systemClock } from '../time/clock.ts'
import { type ProxyEnvironment, proxyFor } from './proxy.ts'
import type { Destination } from './tunnel.ts'

/* Every HTTP request of every program goes through here. Node's HTTP and TLS modules load on first use, to save memory. */

/** Opens a connection in place of TCP. The signal aborts only while it is being established. */
export type Dial = (destination: Destination, signal: AbortSignal) => Promise<Duplex>

/** How a transport connects. */
export interface TransportOptions {
  /** `{}` makes every connection direct. @default the environment of this process */
  readonly proxies?: ProxyEnvironment | undefined
  readonly tls?: Pick<ConnectionOptions, 'ca' | 'cert' | 'key' | 'rejectUnauthorized'> | undefined
  /** Checks the server's certificate and the rest of its chain (DER) in place of an authority. If it throws, nothing is sent. */
  readonly verifyCertificate?: ((certificate: Uint8Array, issuers: readonly Uint8Array[]) => void) | undefined
  /** Must return all addresses. A proxy is then given one of those, instead of the name. */
  readonly lookup?: LookupFunction | undefined
  /** Either replaces TCP and any proxy. */
  readonly dial?: Dial | undefined
  readonly socketPath?: string | undefined
  /** How long an unused connection stays open. @default each request has its own */
  readonly keepAliveMs?: number
  /** Per server. */
  readonly maxConnections?: number
}

/** A body that is too large for memory. It is opened once for each attempt. */
export interface StreamedBody {
  readonly bytes: number
  open(): Readable
}

/** One request. */
export interface HttpRequest {
  /** @default GET */
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>> | undefined
  readonly body?: string | StreamedBody | undefined
  /** Also aborts reading the body. */
  readonly signal?: AbortSignal | undefined
  /** Called once the server is connected and verified. Before that, a failed request has had no effect. */
  readonly onSend?: () => void
}

/** A response, whose body the caller must read or destroy. */
export type HttpResponse = IncomingMessage

/**
 * Sends a request, and resolves once the response's headers arrive. It never retries, and follows no redirect.
 *
 * @throws the signal's reason; {ProxyError}; system errors
 */
export type Transport = (url: string | URL, request?: HttpRequest) => Promise<HttpResponse>

/** A response that exceeds its size limit. */
export class ResponseTooLargeError extends Error {}

/** Maximum silence of a server. Callers set their own overall timeouts. */
const IDLE_TIMEOUT_MS = 300_000
/** For a tunnel, and the TLS handshake through it. */
const DIAL_TIMEOUT_MS = 30_000
/** An endless series of 1xx responses would otherwise be parsed until the timeout. */
const MAX_INTERIM_RESPONSES = 3

/** Node does not pass a request's `signal` on to its agent. */
type DialArgs = ClientRequestArgs & { readonly dialSignal?: AbortSignal | undefined }

/** Creates a transport with its own pool of connections. TLS is always end to end. */
export function createTransport(options: TransportOptions = {}): Transport {
  const agents = new Map<string, Agent>()
  const { socketPath, lookup } = options
  return async (target, request = {}) => {
    const { method = 'GET', headers = {}, body, signal } = request
    const url = new URL(target)
    const isTls = url.protocol === 'https:'
    if (!isTls && url.protocol !== 'http:') throw new TypeError(`${url.protocol} is not supported; use http: or https:`)
    const client = isTls ? await import('node:https') : await import('node:http')
    signal?.throwIfAborted()
    const proxy = (options.dial ?? socketPath) === undefined ? proxyFor(url.href, options.proxies) : undefined
    const key = `${isTls} ${proxy?.href}`
    const agent = agents.get(key) ?? createAgent(client.Agent, isTls, proxy, options)
    agents.set(key, agent)
    const bytes = typeof body === 'string' ? Buffer.byteLength(body) : body?.bytes
    const length = bytes === undefined ? {} : { 'content-length': String(bytes) }
    const args: DialArgs = {
      ...{
        method,
        headers: { ...headers, ...length },
        signal,
        dialSignal: signal,
        timeout: stretched(systemClock, IDLE_TIMEOUT_MS),
      },
      ...{ agent, socketPath, lookup, autoSelectFamily: true },
    }
    return await exchange(client.request(url, args), request, options)
  }
}

/** Reads a whole body. @throws {ResponseTooLargeError} */
export async function readBody(response: HttpResponse, maxBytes: number): Promise<Buffer<ArrayBuffer>> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of response as AsyncIterable<Uint8Array>) {
    bytes += chunk.length
    if (bytes > maxBytes) throw new ResponseTooLargeError(`its response is larger than ${maxBytes / 2 ** 20} MiB`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

/** Sends one request on a connection of its own, and reads only the status. @throws as a {@link Transport} */
export async function requestStatus(
  url: string | URL,
  request: HttpRequest,
  options?: TransportOptions,
): Promise<number> {
  const response = await createTransport(options)(url, request)
  response.destroy()
  return response.statusCode ?? 0
}

function createAgent(Pool: typeof Agent, isTls: boolean, proxy: URL | undefined, options: TransportOptions): Agent {
  const { keepAliveMs, maxConnections, tls, verifyCertificate, lookup } = options
  // Proxies often allow tunnels only to port 443, so plain requests are handed to them as they are.
  const isForwarded = proxy?.protocol.startsWith('http') === true && !isTls && lookup === undefined
  const agent = new Pool({
    keepAlive: keepAliveMs !== undefined,
    timeout: keepAliveMs,
    maxSockets: maxConnections,
    ...(isTls && tls),
    // A resumed session presents no certificate.
    ...(isTls && verifyCertificate && { rejectUnauthorized: false, maxCachedSessions: 0 }),
    ...(isForwarded && { proxyEnv: { HTTP_PROXY: proxy.href } }),
  })
  const dial = proxy === undefined || isForwarded ? options.dial : dialThrough(proxy, lookup)
  if (dial === undefined) return agent
  agent.createConnection = (args: DialArgs, done?: (error: Error | null, socket: Duplex) => void) => {
    establish(dial, isTls, args).then(
      (socket) => done?.(null, socket),
      (error: Error) => done?.(error, undefined as never),
    )
    return undefined
  }
  return agent
}

function dialThrough(proxy: URL, lookup: LookupFunction | undefined): Dial {
  return async ({ host, port }, signal) => {
    const { openTunnel } = await import('./tunnel.ts')
    if (lookup === undefined || isIP(host) !== 0) return await openTunnel(proxy, { host, port }, signal)
    const address = await new Promise<string>((resolve, reject) =>
      lookup(host, { all: true }, (error, [first]) =>
        typeof first === 'object' ? resolve(first.address) : reject(error),
      ),
    )
    return await openTunnel(proxy, { host: address, port }, signal)
  }
}

async function establish(dial: Dial, isTls: boolean, args: DialArgs): Promise<Duplex> {
  // Not the request's own signal, because the connection may outlive the request.
  const dialing = new AbortController()
  const { signal } = dialing
  using _timer = setTimeout(
    () => dialing.abort(timeoutError(stretched(systemClock, DIAL_TIMEOUT_MS))),
    stretched(systemClock, DIAL_TIMEOUT_MS),
  )
  using _listener = args.dialSignal && addAbortListener(args.dialSignal, () => dialing.abort())
  let socket: Duplex | undefined
  try {
    const tls = isTls ? await import('node:tls') : undefined
    socket = await dial({ host: args.host ?? '', port: Number(args.port) }, signal)
    if (tls === undefined) return socket
    socket = tls.connect({ ...(args as ConnectionOptions), socket })
    await once(socket, 'secureConnect', { signal })
    return socket
  } catch (error) {
    socket?.on('error', () => undefined).destroy()
    throw signal.aborted ? signal.reason : error
  }
}

function chainOf(socket: TLSSocket): readonly [Uint8Array, readonly Uint8Array[]] {
  const own = socket.getPeerCertificate(true)
  // A self-signed certificate is its own issuer.
  const chain = new Set([own])
  for (const { issuerCertificate } of chain) if (issuerCertificate !== undefined) chain.add(issuerCertificate)
  return [own.raw, [...chain].slice(1).map(({ raw }) => raw)]
}

async function exchange(
  pending: ClientRequest,
  { body, signal, onSend }: HttpRequest,
  { verifyCertificate }: TransportOptions,
): Promise<HttpResponse> {
  const { promise, resolve, reject } = Promise.withResolvers<HttpResponse>()
  // Node has its own error for an abort, and reports it only once the request has a socket.
  using _listener = signal && addAbortListener(signal, () => reject(signal.reason))
  let interimResponses = 0
  pending.on('response', resolve).on('error', reject)
  pending.on('timeout', () => pending.destroy(timeoutError(stretched(systemClock, IDLE_TIMEOUT_MS))))
  pending.on('information', () => ++interimResponses > MAX_INTERIM_RESPONSES && pending.destroy())
  // A server that switches protocols causes neither a response nor an error.
  pending.on('close', () => reject(new Error('connection closed without a response')))
  pending.once('socket', (socket) => {
    const send = () => {
      try {
        verifyCertificate?.(...chainOf(socket as TLSSocket))
      } catch (error) {
        pending.destroy(error as Error)
        return
      }
      onSend?.()
      if (typeof body === 'object') sendStream(body.open(), pending)
      else pending.end(body)
    }
    if (socket.connecting) socket.once(pending.protocol === 'https:' ? 'secureConnect' : 'connect', send)
    else send()
  })
  return await promise
}

function sendStream(source: Readable, pending: ClientRequest): void {
  // A server that refuses an upload responds without reading it.
  pending.once('response', (response) => response.once('close', () => pending.destroy()))
  pending.once('close', () => source.destroy())
  source.on('error', (error) => pending.destroy(error)).pipe(pending)
}

function timeoutError(ms: number): Error {
  return Object.assign(new Error(`no data for ${ms / 1000} s`), { code: 'ETIMEDOUT' })
}
