import type { Static, TSchema } from 'typebox'
import { Value } from 'typebox/value'
import { encodeBase64url, joinBytes } from '../encoding/bytes.ts'
import { decodeJson, parseJson } from '../encoding/json.ts'
import type { RandomBytes } from '../ports.ts'
import type { Secret } from '../secret.ts'
import { Problem } from '../wire/common.ts'
import { withoutUndefined } from '../without-undefined.ts'
import { ApiError, unreachable } from './api-error.ts'

/** The subset of `RequestInit` that the client uses. */
export interface FetchInit {
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string
  readonly signal?: AbortSignal
  /** Redirects are returned to the caller instead of being followed. */
  readonly redirect: 'manual'
  readonly credentials: 'same-origin'
}

/**
 * The subset of `Response` that the client uses, so that a lighter implementation can replace Node's `fetch`, which
 * needs 15 MB.
 */
export interface FetchResponse {
  readonly ok: boolean
  readonly status: number
  /** `opaqueredirect` for a redirect in browsers. */
  readonly type?: string
  readonly headers: { get(name: string): string | null; getSetCookie(): readonly string[] }
  readonly body: FetchBody | null
}

/** A response body: a subset of `ReadableStream`. */
export interface FetchBody {
  getReader(): FetchReader
  cancel(): Promise<void>
}

/** The reader of a response body. */
export interface FetchReader {
  read(): Promise<{ readonly done: boolean; readonly value?: Uint8Array | undefined }>
  cancel(): Promise<void>
}

/** The subset of `fetch` that the client uses. */
export type Fetch = (url: string, init: FetchInit) => Promise<FetchResponse>

/** Where and how to send requests. */
export interface RequesterOptions {
  /** The coordinator's URL, optionally with a path prefix. */
  readonly baseUrl: string
  readonly fetch: Fetch
  readonly random: RandomBytes
  /** The bearer token. Without one, the browser's cookie authenticates the request. */
  readonly token?: Secret | undefined
  /** Timeout for one request, including reading the response. @default 30000 */
  readonly timeoutMs?: number
  /** Sent as `User-Agent` where the platform allows it. */
  readonly userAgent?: string
  /** Called when a request that is not a long poll has been pending for `SLOW_MS`. */
  readonly onSlow?: () => void
}

/** Options of every request. */
export interface CallOptions {
  readonly signal?: AbortSignal | undefined
}

/** One request. */
export interface ApiRequest extends CallOptions {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  /** Relative to the base URL, with a leading slash and already encoded. */
  readonly path: string
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>
  readonly body?: unknown
  readonly ifMatch?: string
  /** Sends an Idempotency-Key, so that a retry has no additional effect. */
  readonly isIdempotent?: boolean
  /** Extra time added to the timeout, for long polls. */
  readonly extraMs?: number
}

/** A response value with its ETag. */
export interface Tagged<T> {
  readonly value: T
  /** The ETag for `If-Match`; empty if the coordinator sent none. */
  readonly etag: string
}

/** Sends requests to one coordinator and decodes the responses. Logs nothing. */
export interface Requester {
  /**
   * @throws {ApiError} the coordinator's problem, or unreachable, bad-response, too-large, redirected
   * @throws the signal's reason when the caller aborts
   */
  send<Schema extends TSchema>(request: ApiRequest & { readonly response: Schema }): Promise<Tagged<Static<Schema>>>
  /** Like `send`, for responses without a body. */
  run(request: ApiRequest): Promise<void>
  /** Like `send`, but returns once the headers arrive and has no timeout. For streams. */
  open(request: ApiRequest, headers: Readonly<Record<string, string>>): Promise<FetchResponse>
}

/** Default timeout for one request. */
export const DEFAULT_TIMEOUT_MS = 30_000
/** A request is reported as slow after this long, when users start to wonder whether anything is happening. */
export const SLOW_MS = 5000
/** Maximum response size in bytes. A page of 200 contexts or one full context is far smaller. */
export const MAX_RESPONSE_BYTES = 16 * 1024 * 1024

/** A `Requester` over `fetch`. */
export function createRequester(options: RequesterOptions): Requester {
  const baseUrl = options.baseUrl.replace(/\/+$/, '')
  async function exchange<T>(
    request: ApiRequest,
    headers: Readonly<Record<string, string>>,
    signal: AbortSignal | undefined,
    read: (response: FetchResponse) => Promise<T>,
  ): Promise<T> {
    const over = new AbortController()
    if (request.extraMs === undefined) notifyWhenSlow(options, over.signal)
    try {
      const response = await options.fetch(urlOf(baseUrl, request), {
        method: request.method,
        headers: { ...headersOf(options, request), ...headers },
        ...(signal === undefined ? {} : { signal }),
        redirect: 'manual',
        credentials: 'same-origin',
        ...(request.body === undefined ? {} : { body: JSON.stringify(request.body) }),
      })
      await refuseFailure(baseUrl, response)
      return await read(response)
    } catch (cause) {
      if (request.signal?.aborted === true) throw request.signal.reason
      throw cause instanceof ApiError ? cause : unreachable(baseUrl, cause)
    } finally {
      over.abort()
    }
  }
  function limitOf(request: ApiRequest): AbortSignal {
    const limit = AbortSignal.timeout((options.timeoutMs ?? DEFAULT_TIMEOUT_MS) + (request.extraMs ?? 0))
    return request.signal === undefined ? limit : AbortSignal.any([limit, request.signal])
  }
  return {
    send: ({ response: schema, ...request }) =>
      exchange(request, {}, limitOf(request), async (response) => ({
        value: decodeResponse(schema, await readText(response), response),
        etag: response.headers.get('etag') ?? '',
      })),
    run: (request) => exchange(request, {}, limitOf(request), async (response) => response.body?.cancel()),
    open: (request, headers) => exchange(request, headers, request.signal, async (response) => response),
  }
}

function notifyWhenSlow({ onSlow }: RequesterOptions, over: AbortSignal): void {
  if (onSlow === undefined) return
  AbortSignal.timeout(SLOW_MS).addEventListener('abort', () => over.aborted || onSlow(), { signal: over, once: true })
}

function urlOf(baseUrl: string, { path, query = {} }: ApiRequest): string {
  const search = new URLSearchParams()
  for (const [key, value] of Object.entries(query)) if (value !== undefined) search.set(key, String(value))
  return search.size === 0 ? baseUrl + path : `${baseUrl}${path}?${search}`
}

function headersOf(options: RequesterOptions, request: ApiRequest): Record<string, string> {
  return {
    accept: 'application/json, application/problem+json',
    ...(options.userAgent === undefined ? {} : { 'user-agent': options.userAgent }),
    ...(options.token === undefined ? {} : { authorization: `Bearer ${options.token.reveal()}` }),
    ...(request.body === undefined ? {} : { 'content-type': 'application/json' }),
    ...(request.ifMatch === undefined ? {} : { 'if-match': request.ifMatch }),
    ...(request.isIdempotent === true ? { 'idempotency-key': encodeBase64url(options.random.bytes(18)) } : {}),
  }
}

async function refuseFailure(baseUrl: string, response: FetchResponse): Promise<void> {
  if (response.ok) return
  if (response.type === 'opaqueredirect' || (response.status >= 300 && response.status < 400)) {
    const target = response.headers.get('location')
    throw new ApiError('redirected', `The address ${baseUrl} redirects elsewhere`, {
      status: response.status,
      hint: target === null ? 'Use the final address of the coordinator.' : `Use the redirect target: ${target}`,
    })
  }
  throw problemOf(response, await readText(response))
}

function problemOf(response: FetchResponse, text: string): ApiError {
  const problem = parseJson(text)
  const retryAfterMs = retryAfterOf(response)
  const etag = response.headers.get('etag') ?? undefined
  if (!Value.Check(Problem, problem)) {
    return new ApiError('bad-response', `The coordinator returned status ${response.status} without an error message`, {
      status: response.status,
      retryAfterMs,
      hint: 'Check that the address is a Muster coordinator; the response may have come from a proxy.',
    })
  }
  return new ApiError(problem.code, problem.detail || problem.title, {
    status: response.status,
    requestId: problem.requestId,
    retryAfterMs,
    etag,
    details: { status: response.status, requestId: problem.requestId },
    ...withoutUndefined({ hint: problem.hint, errors: problem.errors }),
  })
}

function retryAfterOf(response: FetchResponse): number | undefined {
  const seconds = Number(response.headers.get('retry-after') ?? Number.NaN)
  return Number.isFinite(seconds) && seconds >= 0 ? seconds * 1000 : undefined
}

function decodeResponse<Schema extends TSchema>(schema: Schema, text: string, response: FetchResponse): Static<Schema> {
  const value = decodeJson(schema, text)
  if (value !== undefined) return value
  throw new ApiError('bad-response', 'The coordinator sent a response that this version does not understand', {
    status: response.status,
    hint: 'Check that the address is a Muster coordinator, and update whichever side is older.',
  })
}

/**
 * Reads the body and decodes it in one step. Streaming decoding would load a megabyte of Node's character set tables.
 */
export async function readText(response: FetchResponse): Promise<string> {
  if (response.body === null) return ''
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of chunksOf(response.body)) {
    size += chunk.length
    if (size > MAX_RESPONSE_BYTES) {
      throw new ApiError('too-large', `The coordinator's response exceeds ${MAX_RESPONSE_BYTES} bytes`, {
        status: response.status,
        hint: 'Request fewer items, with --limit or by name.',
      })
    }
    chunks.push(chunk)
  }
  return new TextDecoder().decode(joinBytes(chunks, size))
}

/**
 * Iterates over a body's chunks. Uses a reader, because not every browser can iterate streams. Exiting early cancels
 * the body.
 */
export async function* chunksOf(body: FetchBody): AsyncGenerator<Uint8Array, void> {
  const reader = body.getReader()
  try {
    for (;;) {
      const { done, value } = await reader.read()
      if (done || value === undefined) return
      yield value
    }
  } finally {
    await reader.cancel().catch(() => undefined)
  }
}
