import { type Static, Type } from 'typebox'
import { Login } from './accounts.ts'
import { idSchema, Timestamp } from './common.ts'

export const GroupId = idSchema('grp')
export const InvitationId = idSchema('inv')

/** Name of a group among those of its owner; everybody else calls it `OWNER/NAME`. */
export const GroupName = Type.String({
  pattern: '^[a-z0-9][a-z0-9._-]{0,62}$',
  description: '1 to 63 lower-case letters, digits, dots, dashes and underscores, starting with a letter or digit',
})

/** People with whom things are shared together. */
export const Group = Type.Object({
  id: GroupId,
  owner: Login,
  name: GroupName,
  /** The owner is one of them. */
  memberCount: Type.Integer({ minimum: 1 }),
  createdAt: Timestamp,
})
export type Group = Static<typeof Group>

/** `GET /groups`: those in which the account is, newest first. */
export const GroupList = Type.Object({
  items: Type.Array(Group),
  /** Groups that identity providers have proven at the last sign-in, as `PROVIDER:NAME`; at most 1000. */
  proven: Type.Array(Type.String()),
})
export type GroupList = Static<typeof GroupList>

/** `POST /groups` (Idempotency-Key required). Name unique for one owner, else 409. */
export const NewGroup = Type.Object({ name: GroupName })
export type NewGroup = Static<typeof NewGroup>

/** Somebody in a group. */
export const GroupMember = Type.Object({ login: Login, joinedAt: Timestamp })
export type GroupMember = Static<typeof GroupMember>

/** `GET /groups/{id}/members`: for members, who first came first. */
export const GroupMemberList = Type.Object({ items: Type.Array(GroupMember) })
export type GroupMemberList = Static<typeof GroupMemberList>

/** A link by which people join a group, without its secret. */
export const Invitation = Type.Object({
  id: InvitationId,
  createdAt: Timestamp,
  expiresAt: Timestamp,
  /** How many more may join with it. */
  usesLeft: Type.Integer({ minimum: 0 }),
})
export type Invitation = Static<typeof Invitation>

/** `GET /groups/{id}/invitations`: for the owner. */
export const InvitationList = Type.Object({ items: Type.Array(Invitation) })
export type InvitationList = Static<typeof InvitationList>

/** `POST /groups/{id}/invitations`. */
export const NewInvitation = Type.Object({
  uses: Type.Integer({ minimum: 1, maximum: 500, default: 1 }),
  expiresInDays: Type.Integer({ minimum: 1, maximum: 30, default: 7 }),
})
export type NewInvitation = Static<typeof NewInvitation>

/** Answer to `POST /groups/{id}/invitations`: the only time that the token (`msi_…`) is shown. */
export const IssuedInvitation = Type.Object({ token: Type.String(), info: Invitation })
export type IssuedInvitation = Static<typeof IssuedInvitation>

/** `POST /group-invitations/look` (200 `Group`: what one would join) and `…/accept` (200 `Group`). */
export const PresentedInvitation = Type.Object({ token: Type.String({ maxLength: 100 }) })
export type PresentedInvitation = Static<typeof PresentedInvitation>

/** Address of the page where somebody joins a group. The secret is in the fragment, which no server sees. */
export function invitationLink(baseUrl: string, token: string): string {
  return `${baseUrl.replace(/\/$/, '')}/groups/join#${token}`
}

/** The secret of an invitation, from its link or as it is. */
export function readInvitation(text: string): string | undefined {
  return /(?:^|#)(msi_[A-Za-z0-9_-]{43})\s*$/.exec(text.trim())?.[1]
}
