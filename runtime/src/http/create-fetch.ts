import type { ClientRequest, IncomingMessage, RequestOptions } from 'node:http'

/** The part of the options of `fetch` that is used. */
export interface FetchOptions {
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string
  readonly signal?: AbortSignal
}

/** A connection without any data for this long is closed, as `fetch` does; callers have limits of their own. */
const IDLE_TIMEOUT_MS = 300_000
/** Answers that never have a body. */
const NO_BODY = new Set([204, 205, 304])

type Send = (url: URL, options: RequestOptions, onResponse: (response: IncomingMessage) => void) => ClientRequest

/**
 * The part of `fetch` that the API client uses (`Fetch` in `contexts`), over Node's own client. The global `fetch` costs a
 * waiting daemon 15 MB, most of it for a parser in WebAssembly. Follows no redirection, decompresses nothing (and says so
 * to the server), and uses the connections and proxies that Node keeps for the process.
 */
export function createFetch() {
  return async (url: string, init: FetchOptions) => {
    init.signal?.throwIfAborted()
    const target = new URL(url)
    const send = await senderFor(target)
    return toResponse(await exchange(send, target, init), init.signal)
  }
}

/** TLS is loaded by machines that use it: it costs some megabytes too. */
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

/** Resolves with the head of the answer. */
function exchange(send: Send, url: URL, { method, headers, body, signal }: FetchOptions): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const options = { method, headers, timeout: IDLE_TIMEOUT_MS, ...(signal === undefined ? {} : { signal }) }
    const request = send(url, options, resolve)
    request.on('timeout', () => request.destroy(silence()))
    // The error of an abort is one of Node's own; callers know theirs.
    request.on('error', (error) => reject(signal?.aborted === true ? signal.reason : error))
    request.end(body)
  })
}

function silence(): Error {
  return Object.assign(new Error(`no data for ${IDLE_TIMEOUT_MS / 1000} s`), { code: 'ETIMEDOUT' })
}

function toResponse(message: IncomingMessage, signal: AbortSignal | undefined) {
  const status = message.statusCode ?? 0
  const isEmpty = NO_BODY.has(status) || message.headers['content-length'] === '0'
  // The connection is used again only when all was read.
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
