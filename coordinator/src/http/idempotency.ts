import { createHash } from 'node:crypto'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Store, Transaction } from '../store/store.ts'
import type { ReplyKey, StoredReply } from '../store/system/idempotent-replies.ts'
import { ApiError } from './errors/api-error.ts'

/** How long a response is stored for retries. */
export const IDEMPOTENCY_TTL_MS = 24 * 60 * 60 * 1000

/** The stored outcome of a request with an Idempotency-Key. */
export interface IdempotentResponse<T> {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: T
}

/**
 * Runs a change at most once per account and Idempotency-Key.
 *
 * @param mayRead - called before a stored response is replayed; throws if the account can no longer read it
 */
export type RunIdempotent = <T>(
  request: FastifyRequest,
  reply: FastifyReply,
  accountId: string,
  change: (tx: Transaction) => Promise<IdempotentResponse<T>>,
  mayRead?: (tx: Transaction, response: T) => Promise<unknown>,
) => Promise<T>

/**
 * Creates the idempotency guard. The response is stored in the same transaction as the change. A failed change stores
 * nothing and can be retried with the same key.
 *
 * Keys are scoped to a route template, and a retry must have the same path and body.
 */
export function createIdempotencyGuard(deps: { readonly store: Store; readonly clock: Clock }): RunIdempotent {
  const inFlight = new Set<string>()

  return async (request, reply, accountId, change, mayRead) => {
    const key: ReplyKey = { accountId, route: routeOf(request), key: readKey(request) }
    const requestDigest = digestOf(request)
    const flight = JSON.stringify(key)
    if (inFlight.has(flight)) throw new ApiError('request-in-flight', undefined, { headers: { 'retry-after': '1' } })
    inFlight.add(flight)
    try {
      return await deps.store.write(async (tx) => {
        const now = deps.clock.now()
        const stored = await tx.replies.find(key, now - IDEMPOTENCY_TTL_MS)
        if (stored !== undefined) {
          requireSame(stored, requestDigest)
          const body = JSON.parse(stored.body)
          await mayRead?.(tx, body)
          reply.code(stored.status).headers({ ...stored.headers, 'idempotency-replayed': 'true' })
          return body
        }
        const response = await change(tx)
        const { status, headers } = response
        await tx.replies.insert(key, {
          requestDigest,
          status,
          headers,
          body: JSON.stringify(response.body),
          createdAt: now,
        })
        reply.code(status).headers({ ...headers })
        return response.body
      })
    } finally {
      inFlight.delete(flight)
    }
  }
}

function requireSame(stored: StoredReply, requestDigest: string): void {
  if (stored.requestDigest !== requestDigest) throw new ApiError('idempotency-key-reused')
}

function readKey(request: FastifyRequest): string {
  const header = request.headers['idempotency-key']
  if (header === undefined) throw new ApiError('idempotency-key-missing')
  if (typeof header !== 'string' || !/^[\x21-\x7e]{1,200}$/.test(header)) {
    throw new ApiError('invalid-request', 'The Idempotency-Key must be 1 to 200 printable ASCII characters.', {
      errors: [{ pointer: '/headers/idempotency-key', detail: 'must be 1 to 200 printable ASCII characters' }],
    })
  }
  return header
}

function routeOf(request: FastifyRequest): string {
  return `${request.method} ${request.routeOptions.url ?? ''}`
}

function digestOf(request: FastifyRequest): string {
  const parts = JSON.stringify([request.url.split('?')[0], canonical(request.body)])
  return createHash('sha256').update(parts).digest('hex')
}

/** Sorts object keys recursively, so that field order does not affect the digest. */
function canonical(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(canonical)
  return Object.fromEntries(
    Object.entries(value)
      .sort(([left], [right]) => compareStrings(left, right))
      .map(([name, field]) => [name, canonical(field)]),
  )
}
