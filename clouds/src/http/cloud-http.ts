import { createHash } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { isTransientConnectionError, transientDelayMs } from '@muster/protocol/errors/transient.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { type ProxyEnvironment, ProxyError, proxyFor } from '@muster/runtime/http/proxy.ts'
import { createTransport, readBody, type StreamedBody, type TransportOptions } from '@muster/runtime/http/transport.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { CloudError } from '../cloud/cloud-error.ts'

/** Maximum response size, enough for 100,000 machines in any cloud's format. */
const MAX_RESPONSE_BYTES = 64 * 1024 * 1024
/** Timeout for one request, after which the response is considered lost. */
const RESPONSE_TIMEOUT_MS = 60_000
/** The same for an upload. The transport ends one that stalls much sooner. */
const UPLOAD_TIMEOUT_MS = 12 * 3_600_000
const MAX_CONNECTIONS = 8
/** The longest pause that a cloud can request with `Retry-After`. */
const MAX_RETRY_AFTER_MS = 60_000
/** AWS reports throttling with the statuses 400 and 503. */
const THROTTLED = /(<Code>|["#])(RequestLimitExceeded|Throttling|TooManyRequests)/

/** TLS and transport options for a cloud's API. */
export interface CloudHttpOptions {
  readonly clock: Clock
  /** Whether throttled requests and failed reads are sent again a few times. @default false */
  readonly isRetrying?: boolean | undefined
  /** CA certificates (PEM) to trust instead of the system's. */
  readonly ca?: string
  /** SHA-256 fingerprint (64 hex digits) of the server certificate to pin. Its name and issuer are then not checked. */
  readonly fingerprint?: string
  /** Client certificate and key (PEM), for clouds that use mutual TLS. */
  readonly clientCertificate?: { readonly certificate: string; readonly key: string }
  /** Whether to accept any server certificate, because the user's own configuration says so. */
  readonly isInsecure?: boolean
  /** The variables that name a proxy. @default those of this process */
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
  /** Replaces `body`, and may take hours. */
  readonly upload?: StreamedBody
  /**
   * Whether the request is safe to retry, so that a lost response is `unavailable` rather than `ambiguous`. @default
   * true for GET and HEAD
   */
  readonly isRepeatable?: boolean
  /** Whether it changes nothing, so that it may share a connection. @default true for GET and HEAD */
  readonly isReadOnly?: boolean
  readonly signal: AbortSignal
}

/** A complete HTTP response with any status. */
export interface CloudResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly text: string
}

/**
 * Sends one request and reads the full response. It retries only with `isRetrying`.
 *
 * @throws {CloudError} unavailable - no connection was established, so the request had no effect; also for any failure
 * of a repeatable request
 * @throws {CloudError} ambiguous - a non-repeatable request was sent, and then the connection broke, the timeout
 * expired or the response was too large
 */
export type CloudHttp = (request: CloudRequest) => Promise<CloudResponse>

/** Creates an HTTP client for one cloud, with a small connection pool. */
export function createCloudHttp(options: CloudHttpOptions): CloudHttp {
  const { ca, clientCertificate, fingerprint, socketPath, environment } = options
  const common: TransportOptions = {
    proxies: environment,
    socketPath,
    maxConnections: MAX_CONNECTIONS,
    tls: {
      ca,
      cert: clientCertificate?.certificate,
      key: clientCertificate?.key,
      rejectUnauthorized: !options.isInsecure,
    },
    verifyCertificate: fingerprint === undefined ? undefined : (raw) => verifyFingerprint(raw, fingerprint),
  }
  const reads = createTransport({ ...common, keepAliveMs: RESPONSE_TIMEOUT_MS })
  // The server may close a kept-alive connection just as a request is sent, leaving the outcome of a write unknown.
  const writes = createTransport(common)
  const send: CloudHttp = async (request) => {
    const timeoutMs = request.upload === undefined ? RESPONSE_TIMEOUT_MS : UPLOAD_TIMEOUT_MS
    const deadline = timeoutSignal(options.clock, timeoutMs, request.signal)
    let isSent = false
    const onSend = () => {
      isSent = true
    }
    try {
      const response = await (isReadOnly(request) ? reads : writes)(request.url, {
        ...request,
        body: request.upload ?? request.body,
        signal: deadline.signal,
        onSend,
      })
      const text = (await readBody(response, MAX_RESPONSE_BYTES)).toString()
      return { status: response.statusCode ?? 0, headers: response.headers, text }
    } catch (error) {
      request.signal.throwIfAborted()
      if (error instanceof CloudError) throw error
      if (error instanceof ProxyError && error.code === 'invalid-proxy')
        throw new CloudError('invalid', error.message, withoutUndefined({ hint: error.hint }))
      throw toConnectionError(
        request,
        isSent,
        socketPath === undefined ? proxyFor(request.url, environment) : undefined,
        error,
      )
    } finally {
      deadline.cancel()
    }
  }
  return options.isRetrying === true ? retrying(send, options.clock) : send
}

/** Under a steady rate limit, a step with dozens of requests would never succeed if only whole steps were repeated. */
function retrying(send: CloudHttp, clock: Clock): CloudHttp {
  return async (request) => {
    for (let retries = 0; ; retries += 1) {
      const delayMs = transientDelayMs(retries)
      if (delayMs === undefined) return await send(request)
      const response = await send(request).catch((error: unknown) => {
        const isCut = error instanceof CloudError && /ECONNRESET|EPIPE|socket hang up/.test(error.message)
        if (!isCut || !isReadOnly(request)) throw error
        return undefined
      })
      if (response !== undefined && !isWorthRetrying(request, response)) return response
      const requestedMs = Math.min(MAX_RETRY_AFTER_MS, 1000 * Number(response?.headers['retry-after']) || 0)
      await clock.sleep(Math.max(delayMs, requestedMs), request.signal)
    }
  }
}

function isWorthRetrying(request: CloudRequest, { status, text }: CloudResponse): boolean {
  if (status === 429 || (status >= 400 && THROTTLED.test(text.slice(0, 1000)))) return true
  // Clouds also use the other transient statuses for final errors. Their drivers tell those apart, and the step is repeated.
  return isReadOnly(request) && [408, 502, 503, 504].includes(status)
}

function isReadOnly(request: CloudRequest): boolean {
  return request.isReadOnly ?? ['GET', 'HEAD'].includes(request.method)
}

function verifyFingerprint(raw: Uint8Array, fingerprint: string): void {
  const actual = createHash('sha256').update(raw).digest('hex')
  if (actual === fingerprint.toLowerCase().replaceAll(':', '')) return
  throw new CloudError('unavailable', "The cloud's certificate does not match the configured fingerprint", {
    hint: `If the cloud has a new certificate, set "fingerprint" to ${actual}.`,
    details: { isTransient: false },
  })
}

function toConnectionError(request: CloudRequest, isSent: boolean, proxy: URL | undefined, cause: unknown): CloudError {
  // Node quotes the proxy's URL, which may contain a password.
  const reason = cause instanceof Error ? cause.message.replaceAll(/\/\/\S*@/g, '//') : 'the connection failed'
  const { host } = new URL(request.url)
  const { isRepeatable = isReadOnly(request) } = request
  if (isSent && !isRepeatable)
    return new CloudError('ambiguous', `No complete response from ${host}: ${reason}`, { cause })
  const details = { isTransient: isTransientConnectionError(systemCode(cause)) }
  if (proxy !== undefined) {
    return new CloudError('unavailable', `Cannot reach the cloud API at ${host} through ${proxy.host}: ${reason}`, {
      details,
      hint: 'Check the proxy, the URL and the certificate. To bypass the proxy, add the host to NO_PROXY.',
    })
  }
  return new CloudError('unavailable', `Cannot reach the cloud API at ${host}: ${reason}`, {
    cause,
    details,
    hint: 'Check the URL, the network connection and the certificate.',
  })
}
