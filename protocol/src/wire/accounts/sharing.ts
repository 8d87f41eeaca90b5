import { type Static, Type } from 'typebox'
import { Timestamp } from '../common.ts'
import { Login } from './accounts.ts'

/**
 * An access level for a shared resource. Each includes the previous ones.
 *
 * - `read`: view it
 * - `use`: apply or deploy it
 * - `edit`: add versions
 */
export const Right = Type.Union([Type.Literal('read'), Type.Literal('use'), Type.Literal('edit')])
export type Right = Static<typeof Right>

/** All access levels, lowest first. */
export const RIGHTS: readonly Right[] = Right.anyOf.map((right) => right.const)

/** Whether an access level includes the required one. @param right - undefined for the owner, who has all rights */
export function includesRight(right: Right | undefined, required: Right): boolean {
  return right === undefined || RIGHTS.indexOf(right) >= RIGHTS.indexOf(required)
}

/** How definitions and commands refer to a resource: `NAME`, or `OWNER/NAME` if it belongs to another user. */
export function referenceOf({ owner, name }: { readonly owner?: string | undefined; readonly name: string }): string {
  return owner === undefined ? name : `${owner}/${name}`
}

/** The user or group that a resource is shared with. */
export const Audience = Type.String({
  minLength: 2,
  maxLength: 400,
  pattern: '^[^\\u0000-\\u001f\\u007f]+$',
  description: 'a user name, OWNER/NAME for a group, or PROVIDER:NAME for an identity provider group',
})

/** Whether this is an identity provider's group, whose membership is managed there. */
export function isProvenGroup(audience: string): boolean {
  return audience.includes(':')
}

/** Extra fields of resources that belong to other users. They are absent on the account's own resources. */
export const SHARED_FIELDS = {
  /** The owner's sign-in name. */
  owner: Type.Optional(Login),
  /** This account's access level. */
  right: Type.Optional(Right),
  /** The group that grants this access; absent if it is shared with the account directly. */
  through: Type.Optional(Audience),
}

/** `PUT …/shares` (204): grants an access level, replacing any previous one. */
export const NewShare = Type.Object({ with: Audience, right: Right })
export type NewShare = Static<typeof NewShare>

/** One item of `GET …/shares`. */
export const Share = Type.Object({ with: Audience, right: Right, sharedAt: Timestamp })
export type Share = Static<typeof Share>

/** `GET …/shares`, oldest first. */
export const ShareList = Type.Object({ items: Type.Array(Share) })
export type ShareList = Static<typeof ShareList>

/** The query parameters that filter a list by owner. The default is the caller's own resources. */
export const OwnerQuery = Type.Object({
  owner: Type.Optional({ ...Login, description: 'Only resources of this user that you can read' }),
  isShared: Type.Optional(Type.Boolean({ description: 'List what is shared with you instead of what you own' })),
})
