import { type Static, Type } from 'typebox'
import { Login } from '../accounts/accounts.ts'
import { DisplayName, idSchema } from '../common.ts'

/** The id of a publishable resource: a context or a cluster definition. */
export const EntryId = Type.Union([idSchema('ctx'), idSchema('clu')])

const Reason = Type.String({
  minLength: 1,
  maxLength: 200,
  pattern: '^[^\\u0000-\\u001f\\u007f]+$',
  description: 'a single line of 1 to 200 characters',
})

/** Why a market entry is deprecated, and what replaces it. */
export const Deprecation = Type.Object({
  reason: Reason,
  successor: Type.Optional(Type.Object({ id: EntryId, owner: Login, name: DisplayName })),
})
export type Deprecation = Static<typeof Deprecation>

/** `PUT /contexts/{id}/deprecation`, `PUT /clusters/{id}/deprecation` */
export const DeprecationRequest = Type.Object({ reason: Reason, successor: Type.Optional(EntryId) })
export type DeprecationRequest = Static<typeof DeprecationRequest>

/** A notice for the users of a published version. */
export const EntryNotice = Type.Object({
  deprecation: Type.Optional(Deprecation),
  /** True if the owner has withdrawn this version from the market. */
  isWithdrawn: Type.Optional(Type.Literal(true)),
})
export type EntryNotice = Static<typeof EntryNotice>
