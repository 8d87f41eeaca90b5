import type { Scope } from '@muster/protocol/wire/accounts/accounts.ts'
import type { Problem } from '@muster/protocol/wire/common.ts'
import { type TSchema, Type } from 'typebox'
import { type ApiErrorCode, ERROR_TABLE } from './errors/error-table.ts'

const problemReference = Type.Unsafe<Problem>({ $ref: 'Problem#' })

/** Errors that every route can return. */
const UNIVERSAL = [
  'invalid-request',
  'client-outdated',
  'slow-down',
  'internal',
  'unavailable',
  'storage-full',
] as const satisfies readonly ApiErrorCode[]

/** One documented failure of a status. */
interface ProblemReply {
  readonly description: string
  readonly content: { readonly 'application/problem+json': { readonly schema: typeof problemReference } }
}

/** Documents a route's error responses, in addition to the universal ones. */
export function problems(...codes: readonly ApiErrorCode[]): Record<number, ProblemReply> {
  const byStatus = new Map<number, string[]>()
  // Wherever a credential or a password is checked, its account may be suspended.
  const isChecked = codes.includes('not-signed-in') || codes.includes('wrong-credentials')
  for (const code of new Set([...codes, ...(isChecked ? (['account-suspended'] as const) : []), ...UNIVERSAL])) {
    const { status, title } = ERROR_TABLE[code]
    byStatus.getOrInsert(status, []).push(`\`${code}\` ${title}`)
  }
  return Object.fromEntries(
    [...byStatus].map(([status, lines]) => [
      status,
      {
        description: lines.join(' · '),
        content: { 'application/problem+json': { schema: problemReference } },
      },
    ]),
  )
}

/** Documents a success response with its description. */
export function success<T extends TSchema>(schema: T, description: string): T {
  return { ...schema, description }
}

/** A success response without a body. */
export const noContent = Type.Null({ description: 'Success; no content.' })

/** Documents that a session or a token with this scope is needed. */
export function needsAccount(scope?: Scope, ...alternatives: readonly Scope[]) {
  const others = alternatives.map((other) => ({ token: [other] }))
  return { security: [{ session: [] }, { token: scope === undefined ? [] : [scope] }, ...others] }
}

/** The header of conditional writes. It is optional here, so that its absence gets an error code of its own. */
export const IfMatch = Type.Object({
  'if-match': Type.Optional(
    Type.String({ maxLength: 1000, description: 'the ETag header from your last read of the resource, or *' }),
  ),
})

/** The header that makes a create request safe to retry. Optional for the same reason. */
export const IdempotencyKey = Type.Object({
  'idempotency-key': Type.Optional(
    Type.String({ maxLength: 200, description: 'a unique value, such as a UUID, that a retry repeats' }),
  ),
})
