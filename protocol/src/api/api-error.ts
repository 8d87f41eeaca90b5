import type { Static } from 'typebox'
import { CodedError, type CodedErrorOptions } from '../errors/coded-error.ts'
import { isTransientStatus } from '../errors/transient.ts'
import type { ProblemItem } from '../wire/common.ts'
import { PIN_MISMATCH } from './pinned-url.ts'

/**
 * Why no response arrived. `dns`: name resolution failed. `refused`: nothing is listening, or a firewall rejected the
 * connection. `tls`: the certificate was rejected (or a clock is wrong). `timeout`: too slow. `network`: anything else.
 */
export type UnreachableKind = 'dns' | 'refused' | 'tls' | 'timeout' | 'network'

/** Additional fields of an `ApiError`. */
export interface ApiErrorOptions extends CodedErrorOptions {
  readonly status?: number
  readonly requestId?: string | undefined
  readonly errors?: readonly Static<typeof ProblemItem>[]
  readonly retryAfterMs?: number | undefined
  readonly kind?: UnreachableKind
  readonly etag?: string | undefined
}

/**
 * A failed request to the coordinator. `code` is the coordinator's own (see docs/reference/api.md), or one of:
 *
 * - `unreachable`: no response (see `kind`)
 * - `bad-response`: the response is not from this API
 * - `too-large`: the response exceeds the size limit
 * - `redirected`: the response is a redirect
 */
export class ApiError extends CodedError<string> {
  /** HTTP status; 0 if there was no response. */
  readonly status: number
  readonly requestId: string | undefined
  /** The invalid fields and their locations. */
  readonly errors: readonly Static<typeof ProblemItem>[]
  /** How long to wait before retrying, if the coordinator specified it. */
  readonly retryAfterMs: number | undefined
  /** For `unreachable`: the kind of failure. */
  readonly kind: UnreachableKind | undefined
  /** For 412: the current ETag. */
  readonly etag: string | undefined

  constructor(code: string, message: string, options: ApiErrorOptions = {}) {
    super(code, message, options)
    this.status = options.status ?? 0
    this.requestId = options.requestId
    this.errors = options.errors ?? []
    this.retryAfterMs = options.retryAfterMs
    this.kind = options.kind
    this.etag = options.etag
  }

  /** True if a retry may succeed: no response, rate limiting, or a server error. */
  get isTransient(): boolean {
    if (this.code === 'unreachable') return this.kind !== 'tls'
    return isTransientStatus(this.status)
  }
}

const HINTS: Readonly<Record<UnreachableKind, string>> = {
  dns: "Check the host name in the address and this machine's DNS settings.",
  refused: 'Check the address and port, and that the coordinator is running.',
  tls: "Check this machine's clock and the coordinator's certificate.",
  timeout: 'Check that the coordinator is running and reachable over the network, then try again.',
  network: 'Check the network connection to the coordinator, and any proxy.',
}

const KIND_BY_CODE: Readonly<Record<string, UnreachableKind>> = {
  ENOTFOUND: 'dns',
  EAI_AGAIN: 'dns',
  EAI_NODATA: 'dns',
  EAI_NONAME: 'dns',
  ECONNREFUSED: 'refused',
  EHOSTUNREACH: 'refused',
  ENETUNREACH: 'refused',
  EACCES: 'refused',
  EPROTO: 'tls',
  ETIMEDOUT: 'timeout',
  UND_ERR_CONNECT_TIMEOUT: 'timeout',
  UND_ERR_HEADERS_TIMEOUT: 'timeout',
  UND_ERR_BODY_TIMEOUT: 'timeout',
  TimeoutError: 'timeout',
}

/** Matches Node's codes for TLS and certificate errors. */
const TLS_CODE = /^(CERT_|ERR_TLS|ERR_SSL|UNABLE_TO_|SELF_SIGNED|DEPTH_ZERO)/

/** Converts a `fetch` rejection into an `unreachable` error. */
export function unreachable(baseUrl: string, cause: unknown): ApiError {
  const kind = kindOf(cause)
  if (causeChain(cause).some((error) => 'code' in error && error.code === PIN_MISMATCH)) {
    return new ApiError('unreachable', `The key of the server does not match the pin in ${baseUrl}`, {
      cause,
      kind,
      hint: 'Nothing was sent. Either the connection is being intercepted, or another server has this address now. "muster whoami" on a working laptop shows the current URL.',
      details: { kind },
    })
  }
  // Such as an invalid proxy, or a failure of the ssh that carries the connection.
  const explained = cause instanceof CodedError ? cause : undefined
  return new ApiError(
    'unreachable',
    `The coordinator at ${baseUrl} cannot be reached (${explained?.message ?? kind})`,
    {
      cause,
      kind,
      hint: explained?.hint ?? HINTS[kind],
      details: { kind },
    },
  )
}

function kindOf(cause: unknown): UnreachableKind {
  for (const error of causeChain(cause)) {
    const code = 'code' in error && typeof error.code === 'string' ? error.code : error.name
    const kind = KIND_BY_CODE[code] ?? (TLS_CODE.test(code) ? 'tls' : undefined)
    if (kind !== undefined) return kind
  }
  return 'network'
}

/** Flattens an error, its causes and any aggregated errors, up to 10. */
function causeChain(cause: unknown): readonly Error[] {
  const chain: Error[] = []
  let rest: readonly unknown[] = [cause]
  while (rest.length > 0 && chain.length < 10) {
    const [first, ...others] = rest
    if (!(first instanceof Error)) return chain
    chain.push(first)
    rest = [...(first instanceof AggregateError ? first.errors : []), ...(first.cause ? [first.cause] : []), ...others]
  }
  return chain
}

const MAX_ATTEMPTS = 4

/** Sends an idempotent request again if its response is lost. A busy coordinator may well have carried it out. */
export async function repeatIfLost<T>(request: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await request()
    } catch (error) {
      const isLost = error instanceof ApiError && (error.kind === 'timeout' || error.kind === 'network')
      if (!isLost || attempt === MAX_ATTEMPTS) throw error
    }
  }
}
