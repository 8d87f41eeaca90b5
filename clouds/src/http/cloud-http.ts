import { createHash } from 'node:crypto'
import { type Agent, type IncomingHttpHeaders, type IncomingMessage, request as requestPlain } from 'node:http'
import { type AgentOptions, request as requestTls } from 'node:https'
import type { TLSSocket } from 'node:tls'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { CloudError } from '../cloud/cloud-error.ts'
import { createAgent, type ProxyEnvironment, proxyFor } from './proxy.ts'

/** Maximum response size, enough for 100,000 machines in any cloud's format. */
const MAX_RESPONSE_BYTES = 64 * 1024 * 1024
/** Timeout for one request, after which the response is considered lost. */
const RESPONSE_TIMEOUT_MS = 60_000
const MAX_CONNECTIONS = 8

/** TLS and transport options for a cloud's API. */
export interface CloudHttpOptions {
  readonly clock: Clock
  /** CA certificates (PEM) to trust instead of the system's. */
  readonly ca?: string
  /** SHA-256 fingerprint (64 hex digits) of the server certificate to pin. Its name and issuer are then not checked. */
  readonly fingerprint?: string
  /** Client certificate and key (PEM), for clouds that use mutual TLS. */
  readonly clientCertificate?: { readonly certificate: string; readonly key: string }
  /** Whether to accept any server certificate, because the user's own configuration says so. */
  readonly isInsecure?: boolean
  /** The variables that name a proxy. Without them, every connection is direct. */
  readonly environment?: ProxyEnvironment | undefined
  /** Unix socket to connect to instead of the URL's host and port. */
  readonly socketPath?: string
}

/** One HTTP request to a cloud. */
export interface CloudRequest {
  readonly method: 'GET' | 'HEAD' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  readonly url: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
  /**
   * Whether the request is safe to retry, so that a lost response is `unavailable` rather than `ambiguous`. @default
   * true for GET and HEAD
   */
  readonly isRepeatable?: boolean
  readonly signal: AbortSignal
}

/** A complete HTTP response with any status. */
export interface CloudResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly text: string
}

/**
 * Sends one request and reads the full response. It never retries.
 *
 * @throws {CloudError} unavailable - no connection was established, so the request had no effect; also for any failure
 * of a repeatable request
 * @throws {CloudError} ambiguous - a non-repeatable request was sent, and then the connection broke, the timeout
 * expired or the response was too large
 */
export type CloudHttp = (request: CloudRequest) => Promise<CloudResponse>

/** Creates an HTTP client for one cloud, with a small connection pool. */
export function createCloudHttp(options: CloudHttpOptions): CloudHttp {
  const agents = new Map<string, Agent>()
  const agentFor = (request: CloudRequest, proxy: URL | undefined) => {
    // Writes always use a new connection. The server may close a kept-alive one just as a request is sent, leaving the
    // outcome unknown.
    const keepAlive = isReadOnly(request)
    const isTls = request.url.startsWith('https:')
    const key = `${keepAlive} ${isTls} ${proxy?.href}`
    const pool = { keepAlive, maxSockets: MAX_CONNECTIONS, timeout: RESPONSE_TIMEOUT_MS }
    const agent = agents.get(key) ?? createAgent(isTls, proxy, { ...pool, ...(isTls ? tlsOptions(options) : {}) })
    agents.set(key, agent)
    return agent
  }
  return async (request) => {
    const proxy = options.socketPath === undefined ? proxyFor(request.url, options.environment ?? {}) : undefined
    const deadline = timeoutSignal(options.clock, RESPONSE_TIMEOUT_MS, request.signal)
    const sent = { isSent: false }
    try {
      return await exchange(request, { agent: agentFor(request, proxy), signal: deadline.signal, options, sent })
    } catch (error) {
      request.signal.throwIfAborted()
      throw error instanceof CloudError ? error : toConnectionError(request, sent.isSent, proxy, error)
    } finally {
      deadline.cancel()
    }
  }
}

function tlsOptions(options: CloudHttpOptions): AgentOptions {
  return {
    ...(options.ca === undefined ? {} : { ca: options.ca }),
    ...(options.clientCertificate === undefined
      ? {}
      : { cert: options.clientCertificate.certificate, key: options.clientCertificate.key }),
    ...(options.isInsecure === true ? { rejectUnauthorized: false } : {}),
    // `verifyFingerprint` checks the fingerprint before anything is sent. Session caching is off because a resumed
    // session presents no certificate.
    ...(options.fingerprint === undefined ? {} : { rejectUnauthorized: false, maxCachedSessions: 0 }),
  }
}

function isReadOnly({ method }: CloudRequest): boolean {
  return method === 'GET' || method === 'HEAD'
}

interface Exchange {
  readonly agent: Agent
  readonly signal: AbortSignal
  readonly options: CloudHttpOptions
  /** Whether the cloud may have received the request. */
  readonly sent: { isSent: boolean }
}

function exchange({ method, url, headers, body }: CloudRequest, deps: Exchange): Promise<CloudResponse> {
  const { agent, signal, options, sent } = deps
  const send = url.startsWith('https:') ? requestTls : requestPlain
  const length = body === undefined ? {} : { 'content-length': String(Buffer.byteLength(body)) }
  return new Promise((resolve, reject) => {
    const location = options.socketPath === undefined ? {} : { socketPath: options.socketPath }
    const request = send(url, { method, headers: { ...headers, ...length }, agent, signal, ...location })
    request.on('error', reject)
    // Node reports an abort only once the request has a socket, which a silent proxy never provides.
    const onAbort = () => request.socket === null && reject(signal.reason)
    signal.addEventListener('abort', onAbort, { once: true })
    request.once('close', () => signal.removeEventListener('abort', onAbort))
    request.on('response', (response) => readResponse(response).then(resolve, reject))
    // Write nothing until the connection is established and the server is verified.
    request.on('socket', (socket) => {
      const start = () => {
        try {
          if (options.fingerprint !== undefined) verifyFingerprint(socket as TLSSocket, options.fingerprint)
        } catch (error) {
          request.destroy(error as Error)
          return
        }
        sent.isSent = true
        request.end(body)
      }
      if (!socket.connecting) start()
      else socket.once(url.startsWith('https:') ? 'secureConnect' : 'connect', start)
    })
  })
}

function verifyFingerprint(socket: TLSSocket, fingerprint: string): void {
  const { raw } = socket.getPeerCertificate()
  const actual = createHash('sha256').update(raw).digest('hex')
  if (actual === fingerprint.toLowerCase().replaceAll(':', '')) return
  throw new CloudError('unavailable', "The cloud's certificate does not match the configured fingerprint", {
    hint: `If the cloud has a new certificate, set "fingerprint" to ${actual}.`,
  })
}

async function readResponse(response: IncomingMessage): Promise<CloudResponse> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of response as AsyncIterable<Uint8Array>) {
    bytes += chunk.length
    if (bytes > MAX_RESPONSE_BYTES)
      throw new Error(`its response is larger than ${MAX_RESPONSE_BYTES / 1024 / 1024} MiB`)
    chunks.push(chunk)
  }
  return { status: response.statusCode ?? 0, headers: response.headers, text: Buffer.concat(chunks).toString('utf8') }
}

function toConnectionError(request: CloudRequest, isSent: boolean, proxy: URL | undefined, cause: unknown): CloudError {
  // Node quotes the proxy's URL, which may contain a password.
  const reason = cause instanceof Error ? cause.message.replaceAll(/\/\/\S*@/g, '//') : 'the connection failed'
  const { host } = new URL(request.url)
  const { isRepeatable = isReadOnly(request) } = request
  if (isSent && !isRepeatable)
    return new CloudError('ambiguous', `No complete response from ${host}: ${reason}`, { cause })
  if (proxy !== undefined) {
    return new CloudError('unavailable', `Cannot reach the cloud API at ${host} through ${proxy.host}: ${reason}`, {
      hint: 'Check the proxy, the URL and the certificate. To bypass the proxy, add the host to NO_PROXY.',
    })
  }
  return new CloudError('unavailable', `Cannot reach the cloud API at ${host}: ${reason}`, {
    cause,
    hint: 'Check the URL, the network connection and the certificate.',
  })
}
