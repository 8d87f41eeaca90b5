import { type Static, Type } from 'typebox'
import { DisplayName, idSchema, Timestamp } from './common.ts'
import { Deprecation, EntryId, EntryNotice } from './entry-notices.ts'
import { SHARED_FIELDS } from './sharing.ts'

export const ContextId = idSchema('ctx')

/** Versions count from 1 and never change. */
export const VersionNumber = Type.Integer({ minimum: 1, maximum: 1_000_000 })

/** Largest stored text: 1 MiB plain; sealed (base64 of age) somewhat more. */
export const MAX_STORED_CONTEXT_CHARS = 1_500_000

/**
 * `plain` the text · `age` ASCII-armored age ciphertext of the text: sealed in the browser or command line, the
 * coordinator cannot read it.
 */
export const ContextFormat = Type.Union([Type.Literal('plain'), Type.Literal('age')])
export type ContextFormat = Static<typeof ContextFormat>

/** One immutable version, without its body. */
export const ContextVersionInfo = Type.Object({
  version: VersionNumber,
  format: ContextFormat,
  note: Type.String(),
  /** SHA-256 of the stored body, hex. */
  digest: Type.String(),
  sizeBytes: Type.Integer(),
  createdAt: Timestamp,
  /** Machines whose last reported context is this version. */
  machineCount: Type.Integer(),
})
export type ContextVersionInfo = Static<typeof ContextVersionInfo>

/** A version with its body. */
export const ContextVersion = Type.Intersect([
  ContextVersionInfo,
  Type.Object({ contextId: ContextId, contextName: DisplayName, body: Type.String() }),
])
export type ContextVersion = Static<typeof ContextVersion>

/** A context; its ETag is the strong validator of name, description and latest version. */
export const Context = Type.Object({
  id: ContextId,
  name: DisplayName,
  description: Type.String(),
  latest: ContextVersionInfo,
  /** Machines that have this context, by version, newest first; versions without machines are left out. */
  uses: Type.Array(Type.Object({ version: VersionNumber, machineCount: Type.Integer({ minimum: 1 }) })),
  createdAt: Timestamp,
  updatedAt: Timestamp,
  ...SHARED_FIELDS,
  /** The account reaches it through the market alone, and sees only what is published there. */
  isPublished: Type.Optional(Type.Literal(true)),
  /** Of one in the market. */
  deprecation: Type.Optional(Deprecation),
})
export type Context = Static<typeof Context>

/** Machines that have this context, in whatever version. */
export function machinesWith({ uses }: Pick<Context, 'uses'>): number {
  return uses.reduce((sum, { machineCount }) => sum + machineCount, 0)
}

const versionBody = {
  format: ContextFormat,
  body: Type.String({ maxLength: MAX_STORED_CONTEXT_CHARS }),
  note: Type.String({ maxLength: 500, default: '' }),
}

/** The version of a context, one's own or another's, from which a copy was made. */
export const OriginVersion = Type.Object({ id: ContextId, version: VersionNumber })
export type OriginVersion = Static<typeof OriginVersion>

/** Where a copy comes from. Without `latest` the original is gone, or was taken back. */
export const Origin = Type.Object({
  id: Type.Optional(EntryId),
  /** `NAME`, or `OWNER/NAME` of somebody else's. */
  name: Type.String(),
  /** The last version that was taken over, or looked at. */
  version: VersionNumber,
  latest: Type.Optional(VersionNumber),
  /** About that version. */
  notice: Type.Optional(EntryNotice),
})
export type Origin = Static<typeof Origin>

/** `GET /contexts/{id}/origin`, `GET /clusters/{id}/origin`: empty for what is no copy. */
export const OriginAnswer = Type.Object({ origin: Type.Optional(Origin) })

/** `PUT /contexts/{id}/origin`, `PUT /clusters/{id}/origin`: the original is known up to this version. */
export const SeenOrigin = Type.Object({
  /** Needed once, where nothing was noted when the copy was made. */
  id: Type.Optional(EntryId),
  version: VersionNumber,
})
export type SeenOrigin = Static<typeof SeenOrigin>

/** `POST /contexts` (Idempotency-Key required): a context with its version 1. Name unique for one owner, else 409. */
export const NewContext = Type.Object({
  name: DisplayName,
  description: Type.String({ maxLength: 2000, default: '' }),
  /** For a copy. */
  origin: Type.Optional(OriginVersion),
  ...versionBody,
})
export type NewContext = Static<typeof NewContext>

/** `POST /contexts/{id}/versions` (If-Match and Idempotency-Key required). */
export const NewContextVersion = Type.Object(versionBody)
export type NewContextVersion = Static<typeof NewContextVersion>

/** `PATCH /contexts/{id}` (If-Match required). */
export const ContextChange = Type.Object({
  name: Type.Optional(DisplayName),
  description: Type.Optional(Type.String({ maxLength: 2000 })),
})
export type ContextChange = Static<typeof ContextChange>
