import type { ClientRequest, IncomingMessage, RequestOptions } from 'node:http'
import { splitPinnedUrl } from '@muster/protocol/api/pinned-url.ts'

/** The supported subset of the `fetch` options. */
export interface FetchOptions {
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string
  readonly signal?: AbortSignal
}

/** Idle timeout of a connection, as in the global `fetch`. Callers set their own overall timeouts. */
const IDLE_TIMEOUT_MS = 300_000
/** Status codes whose responses never have a body. */
const NO_BODY = new Set([204, 205, 304])

type Send = (url: URL, options: RequestOptions, onResponse: (response: IncomingMessage) => void) => ClientRequest

interface Transport {
  readonly send: Send
  /** Delays writing the request until the server is verified. */
  readonly whenVerified?: (request: ClientRequest, write: () => void) => void
}

/**
 * Implements the subset of `fetch` that the API client needs, on Node's HTTP client. The global `fetch` adds 15 MB to
 * an idle daemon, mostly for a WebAssembly parser. This one follows no redirects, uses no compression, and shares
 * Node's global connection pool and proxy settings. A pinned URL is verified by its pin instead of a certificate authority.
 */
export function createFetch() {
  return async (url: string, init: FetchOptions) => {
    init.signal?.throwIfAborted()
    const pinned = splitPinnedUrl(url)
    const target = new URL(pinned?.url ?? url)
    const transport = pinned === undefined ? { send: await senderFor(target) } : await pinnedTransport(pinned.pin)
    return toResponse(await exchange(transport, target, init), init.signal)
  }
}

/** Loads the HTTP module lazily, because TLS also takes several megabytes. */
async function senderFor({ protocol }: URL): Promise<Send> {
  switch (protocol) {
    case 'http:':
      return (await import('node:http')).request
    case 'https:':
      return (await import('node:https')).request
    default:
      throw new TypeError(`${protocol} is not supported; use http: or https:`)
  }
}

async function pinnedTransport(pin: string): Promise<Transport> {
  const { requestUnverified, whenPinMatches } = await import('./pinned-request.ts')
  return { send: requestUnverified, whenVerified: (request, write) => whenPinMatches(request, pin, write) }
}

/** Sends the request and resolves once the response headers arrive. */
function exchange(
  { send, whenVerified }: Transport,
  url: URL,
  { method, headers, body, signal }: FetchOptions,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const options = { method, headers, timeout: IDLE_TIMEOUT_MS, ...(signal === undefined ? {} : { signal }) }
    const request = send(url, options, resolve)
    request.on('timeout', () => request.destroy(silence()))
    // On abort, reject with the caller's reason instead of Node's own error.
    request.on('error', (error) => reject(signal?.aborted === true ? signal.reason : error))
    if (whenVerified === undefined) request.end(body)
    else whenVerified(request, () => request.end(body))
  })
}

function silence(): Error {
  return Object.assign(new Error(`no data for ${IDLE_TIMEOUT_MS / 1000} s`), { code: 'ETIMEDOUT' })
}

function toResponse(message: IncomingMessage, signal: AbortSignal | undefined) {
  const status = message.statusCode ?? 0
  const isEmpty = NO_BODY.has(status) || message.headers['content-length'] === '0'
  // The connection is only reused once the body has been consumed.
  if (isEmpty) message.resume()
  return {
    ok: status >= 200 && status < 300,
    status,
    headers: {
      get: (name: string) => message.headersDistinct[name.toLowerCase()]?.join(', ') ?? null,
      getSetCookie: () => message.headers['set-cookie'] ?? [],
    },
    body: isEmpty ? null : bodyOf(message, signal),
  }
}

function bodyOf(message: IncomingMessage, signal: AbortSignal | undefined) {
  const chunks: AsyncIterator<Uint8Array> = message[Symbol.asyncIterator]()
  const cancel = async () => void message.destroy()
  return {
    cancel,
    getReader: () => ({
      cancel,
      async read() {
        try {
          const { done, value } = await chunks.next()
          return done === true ? { done: true } : { done: false, value }
        } catch (error) {
          throw signal?.aborted === true ? signal.reason : error
        }
      },
    }),
  }
}
