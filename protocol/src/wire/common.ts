import { type Static, type TSchema, Type } from 'typebox'

/** Base path of the current API. */
export const API_BASE = '/api/v2'

/** Prefixed, sortable identifier: prefix, underscore, 26 characters of Crockford base 32 (a ULID), lower case. */
export function idSchema(prefix: string) {
  return Type.String({
    pattern: `^${prefix}_[0-9a-hjkmnp-tv-z]{26}$`,
    description: `an id that starts with ${prefix}_`,
  })
}

/** An RFC 3339 time in UTC, as used in all messages. Internally, times are epoch milliseconds. */
export const Timestamp = Type.String({
  pattern: '^\\d{4}-\\d{2}-\\d{2}T\\d{2}:\\d{2}:\\d{2}(\\.\\d{1,3})?Z$',
  description: 'a time in UTC, such as 2026-01-31T12:00:00Z (RFC 3339)',
})

/** Name of a context or machine: 1 to 100 printable characters. `/` and `@` are reserved for references. */
export const DisplayName = Type.String({
  minLength: 1,
  maxLength: 100,
  pattern: '^[^\\u0000-\\u001f\\u007f@/]+$',
  description: '1 to 100 characters without "/", "@" and control characters',
})

/** A problem with one field in an RFC 9457 response. */
export const ProblemItem = Type.Object({
  /** JSON pointer into the request body. */
  pointer: Type.String(),
  detail: Type.String(),
  line: Type.Optional(Type.Integer()),
  column: Type.Optional(Type.Integer()),
})

/** The RFC 9457 problem format of all API errors. */
export const Problem = Type.Object(
  {
    type: Type.String(),
    title: Type.String(),
    status: Type.Integer(),
    detail: Type.String(),
    instance: Type.Optional(Type.String()),
    code: Type.String(),
    hint: Type.Optional(Type.String()),
    requestId: Type.String(),
    errors: Type.Optional(Type.Array(ProblemItem)),
  },
  { $id: 'Problem' },
)
export type Problem = Static<typeof Problem>

/** The query of every list: an opaque cursor, and a limit of up to 200. */
export const PageQuery = Type.Object({
  limit: Type.Integer({ minimum: 1, maximum: 200, default: 50 }),
  cursor: Type.Optional(Type.String({ maxLength: 500 })),
})

/** The response schema of a list. The next page is also in the `Link` header. */
export function pageOf<T extends TSchema>(item: T) {
  return Type.Object({ items: Type.Array(item), nextCursor: Type.Optional(Type.String()) })
}

/** One page of a list. */
export interface Page<T> {
  readonly items: readonly T[]
  readonly nextCursor?: string
}

/** Maximum length of an error or event message that an agent reports, in characters. Senders truncate longer ones. */
export const MAX_MESSAGE_LENGTH = 1000

/** Maximum length of one reason for a scaling decision, in characters. Senders truncate longer ones. */
export const MAX_REASON_LENGTH = 300

/** Pattern that rejects NUL in query strings that reach the store. */
export const NO_NUL = '^[^\\u0000]*$'
