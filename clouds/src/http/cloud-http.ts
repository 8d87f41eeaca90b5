import { createHash } from 'node:crypto'
import { Agent as HttpAgent, type IncomingHttpHeaders, type IncomingMessage, request as requestPlain } from 'node:http'
import { Agent as HttpsAgent, request as requestTls } from 'node:https'
import type { TLSSocket } from 'node:tls'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { CloudError } from '../cloud/cloud-error.ts'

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
  // Writes always use a new connection. The server may close a kept-alive one just as a request is sent, leaving the
  // outcome unknown.
  const agents = { read: agentsFor(options, true), write: agentsFor(options, false) }
  return async (request) => {
    const deadline = timeoutSignal(options.clock, RESPONSE_TIMEOUT_MS, request.signal)
    const sent = { isSent: false }
    try {
      const { plain, tls } = isReadOnly(request) ? agents.read : agents.write
      const agent = request.url.startsWith('https:') ? tls : plain
      return await exchange(request, { agent, signal: deadline.signal, options, sent })
    } catch (error) {
      request.signal.throwIfAborted()
      throw error instanceof CloudError ? error : toConnectionError(request, sent.isSent, error)
    } finally {
      deadline.cancel()
    }
  }
}

function agentsFor(options: CloudHttpOptions, keepAlive: boolean) {
  const common = { keepAlive, maxSockets: MAX_CONNECTIONS, timeout: RESPONSE_TIMEOUT_MS }
  const plain = new HttpAgent(common)
  const tls = new HttpsAgent({
    ...common,
    ...(options.ca === undefined ? {} : { ca: options.ca }),
    ...(options.clientCertificate === undefined
      ? {}
      : { cert: options.clientCertificate.certificate, key: options.clientCertificate.key }),
    // `verifyFingerprint` checks the fingerprint before anything is sent. Session caching is off because a resumed
    // session presents no certificate.
    ...(options.fingerprint === undefined ? {} : { rejectUnauthorized: false, maxCachedSessions: 0 }),
  })
  return { plain, tls }
}

function isReadOnly({ method }: CloudRequest): boolean {
  return method === 'GET' || method === 'HEAD'
}

interface Exchange {
  readonly agent: HttpAgent | HttpsAgent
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

function toConnectionError(request: CloudRequest, isSent: boolean, cause: unknown): CloudError {
  const reason = cause instanceof Error ? cause.message : 'the connection failed'
  const { host } = new URL(request.url)
  const { isRepeatable = isReadOnly(request) } = request
  if (isSent && !isRepeatable)
    return new CloudError('ambiguous', `No complete response from ${host}: ${reason}`, { cause })
  return new CloudError('unavailable', `Cannot reach the cloud API at ${host}: ${reason}`, {
    cause,
    hint: 'Check the URL, the network connection and the certificate.',
  })
}
