import { type Static, Type } from 'typebox'
import { SHARED_FIELDS } from '../accounts/sharing.ts'
import { DisplayName, idSchema, Timestamp } from '../common.ts'

export const ContextId = idSchema('ctx')

/** Versions start at 1 and are immutable. */
export const VersionNumber = Type.Integer({ minimum: 1, maximum: 1_000_000 })

/** Maximum length of a stored context: 1 MiB of plain text, plus the overhead of sealing. */
export const MAX_STORED_CONTEXT_CHARS = 1_500_000

/**
 * `plain`: the text itself. `age`: ASCII-armored age ciphertext, sealed by the client, which the coordinator cannot
 * read.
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
export const ContextVersion = Type.Object({
  ...ContextVersionInfo.properties,
  contextId: ContextId,
  contextName: DisplayName,
  body: Type.String(),
})
export type ContextVersion = Static<typeof ContextVersion>

/** A context. Its ETag changes with its name, description and latest version. */
export const Context = Type.Object({
  id: ContextId,
  name: DisplayName,
  description: Type.String(),
  latest: ContextVersionInfo,
  /** Machine counts by version, newest first. Versions without machines are omitted. */
  uses: Type.Array(Type.Object({ version: VersionNumber, machineCount: Type.Integer({ minimum: 1 }) })),
  /** For its owner: the machines on which the users that it is shared with run it, including those in clusters. */
  othersMachineCount: Type.Optional(Type.Integer({ minimum: 0 })),
  createdAt: Timestamp,
  updatedAt: Timestamp,
  ...SHARED_FIELDS,
  /** True if the account has access only through the market, and sees only the published versions. */
  isPublished: Type.Optional(Type.Literal(true)),
})
export type Context = Static<typeof Context>

/** The number of machines that use any version of this context. */
export function machinesWith({ uses }: Pick<Context, 'uses'>): number {
  return uses.reduce((sum, { machineCount }) => sum + machineCount, 0)
}

const versionBody = {
  format: ContextFormat,
  body: Type.String({ maxLength: MAX_STORED_CONTEXT_CHARS }),
  note: Type.String({ maxLength: 500, default: '' }),
}

/**
 * `POST /contexts` (Idempotency-Key required): creates a context with version 1. Names are unique per owner, else 409.
 */
export const NewContext = Type.Object({
  name: DisplayName,
  description: Type.String({ maxLength: 2000, default: '' }),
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
