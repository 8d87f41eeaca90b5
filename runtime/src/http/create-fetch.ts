import { PIN_MISMATCH, splitPinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import {
  createTransport,
  type HttpRequest,
  type HttpResponse,
  readBody,
  type Transport,
  type TransportOptions,
} from './transport.ts'

/** The supported subset of the `fetch` options. */
export interface FetchOptions {
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string
  readonly signal?: AbortSignal
}

/** Shorter than the time for which common servers keep an unused connection. */
const KEEP_ALIVE_MS = 4000
/** Status codes whose responses never have a body. */
const NO_BODY = new Set([204, 205, 304])

/**
 * Implements the subset of `fetch` that the API client needs. The global one adds 15 MB to an idle daemon, and ignores
 * proxies. A pinned URL is verified by its pin instead of a certificate authority.
 */
export function createFetch(options: Pick<TransportOptions, 'proxies' | 'dial'> = {}) {
  const transports = new Map<string | undefined, Transport>()
  return async (url: string, init: FetchOptions) => {
    const { url: target = url, pin } = splitPinnedUrl(url) ?? {}
    const verifyCertificate = pin === undefined ? undefined : await verifierFor(pin)
    const transport =
      transports.get(pin) ?? createTransport({ ...options, keepAliveMs: KEEP_ALIVE_MS, verifyCertificate })
    transports.set(pin, transport)
    return toResponse(await transport(target, init), init.signal)
  }
}

/** Creates a `fetch` for libraries that need a real `Response`. It reads the whole body first. */
export function createBufferedFetch(maxBytes: number) {
  const transport = createTransport()
  return async (url: string, init: BufferedFetchOptions = {}): Promise<Response> => {
    try {
      const request = { ...init, headers: Object.fromEntries(new Headers(init.headers)), body: init.body?.toString() }
      const response = await transport(url, request)
      const { statusCode: status = 0, headersDistinct } = response
      const headers = Object.entries(headersDistinct).map(([name, values = []]): [string, string] => [
        name,
        values.join(', '),
      ])
      const body = await readBody(response, maxBytes)
      return new Response(NO_BODY.has(status) ? null : body, { status, headers })
    } catch (cause) {
      init.signal?.throwIfAborted()
      throw new TypeError('fetch failed', { cause })
    }
  }
}

interface BufferedFetchOptions extends Pick<HttpRequest, 'method' | 'signal'> {
  readonly headers?: Headers | Record<string, string>
  /** Text or a form. */
  readonly body?: { toString(): string } | null | undefined
}

/** Accepts the pinned key and its successors. After it has seen a successor, it no longer accepts the keys before that. */
async function verifierFor(pin: string): Promise<TransportOptions['verifyCertificate']> {
  const { certificatePin, leadsToPin } = await import('./certificate.ts')
  let newest = pin
  return (certificate, issuers) => {
    try {
      if (leadsToPin([certificate, ...issuers], newest)) {
        newest = certificatePin(certificate)
        return
      }
    } catch {
      // A key that cannot be decoded is not the pinned one.
    }
    throw Object.assign(new Error('the server’s key does not match the pin'), { code: PIN_MISMATCH })
  }
}

function toResponse(message: HttpResponse, signal: AbortSignal | undefined) {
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

function bodyOf(message: HttpResponse, signal: AbortSignal | undefined) {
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
