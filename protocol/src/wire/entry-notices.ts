import { type Static, Type } from 'typebox'
import { Login } from './accounts.ts'
import { DisplayName, idSchema } from './common.ts'

/** Of what can be published: a context, or the definition of a cluster. */
export const EntryId = Type.Union([idSchema('ctx'), idSchema('clu')])

const Reason = Type.String({
  minLength: 1,
  maxLength: 200,
  pattern: '^[^\\u0000-\\u001f\\u007f]+$',
  description: '1 to 200 characters in one line',
})

/** Why something of the market should no longer be used, and what to take instead. */
export const Deprecation = Type.Object({
  reason: Reason,
  successor: Type.Optional(Type.Object({ id: EntryId, owner: Login, name: DisplayName })),
})
export type Deprecation = Static<typeof Deprecation>

/** `PUT /contexts/{id}/deprecation`, `PUT /clusters/{id}/deprecation` */
export const DeprecationWish = Type.Object({ reason: Reason, successor: Type.Optional(EntryId) })
export type DeprecationWish = Static<typeof DeprecationWish>

/** What people should know who use a version of something that was published. */
export const EntryNotice = Type.Object({
  deprecation: Type.Optional(Deprecation),
  /** Its owner has taken this version out of the market. */
  isWithdrawn: Type.Optional(Type.Literal(true)),
})
export type EntryNotice = Static<typeof EntryNotice>
