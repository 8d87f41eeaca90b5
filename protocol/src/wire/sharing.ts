import { type Static, Type } from 'typebox'
import { Login } from './accounts.ts'
import { Timestamp } from './common.ts'

/**
 * What others may do with a thing; each right includes those before it: `read` see it · `use` apply it to their own machines, and
 * deploy it · `edit` add versions · `own` become its owner, as soon as they accept.
 */
export const Right = Type.Union([Type.Literal('read'), Type.Literal('use'), Type.Literal('edit'), Type.Literal('own')])
export type Right = Static<typeof Right>

/** All rights, the smallest first. */
export const RIGHTS: readonly Right[] = Right.anyOf.map((right) => right.const)

/** Whether a right is enough for something. @param right - undefined for the owner, who may do everything */
export function includesRight(right: Right | undefined, wanted: Right): boolean {
  return right === undefined || RIGHTS.indexOf(right) >= RIGHTS.indexOf(wanted)
}

/** A thing as definitions and commands name it: `NAME`, or `OWNER/NAME` when it is somebody else's. */
export function referenceOf({ owner, name }: { readonly owner?: string | undefined; readonly name: string }): string {
  return owner === undefined ? name : `${owner}/${name}`
}

/** With whom a thing is shared. */
export const Audience = Type.String({
  minLength: 2,
  maxLength: 400,
  pattern: '^[^\\u0000-\\u001f\\u007f]+$',
  description: 'the sign-in name of a person, OWNER/NAME of a group, or PROVIDER:NAME of one of an identity provider',
})

/** Whether this is the group of an identity provider: who is in it is decided there. */
export function isProvenGroup(audience: string): boolean {
  return audience.includes(':')
}

/** What things of others say beside the rest; all of it is left out for those of the account itself. */
export const SHARED_FIELDS = {
  /** Whose it is. */
  owner: Type.Optional(Login),
  /** What the account may do with it. */
  right: Type.Optional(Right),
  /** The group that gives this right; left out when it is shared with the account itself. */
  through: Type.Optional(Audience),
}

/** `PUT …/shares` (204): lets somebody do this with a thing, in place of what she could do before. */
export const NewShare = Type.Object({ with: Audience, right: Right })
export type NewShare = Static<typeof NewShare>

/** One line of `GET …/shares`. */
export const Share = Type.Object({ with: Audience, right: Right, sharedAt: Timestamp })
export type Share = Static<typeof Share>

/** `GET …/shares`, the oldest first. */
export const ShareList = Type.Object({ items: Type.Array(Share) })
export type ShareList = Static<typeof ShareList>
