import { type Static, Type } from 'typebox'
import { idSchema, Timestamp } from '../common.ts'
import { Login } from './accounts.ts'

export const GroupId = idSchema('grp')
export const InvitationId = idSchema('inv')

/** A group's name, unique per owner. Other users refer to it as `OWNER/NAME`. */
export const GroupName = Type.String({
  pattern: '^[a-z0-9][a-z0-9._-]{0,62}$',
  description: '1 to 63 lower-case letters, digits, dots, dashes and underscores, starting with a letter or digit',
})

/** A set of users to share resources with. */
export const Group = Type.Object({
  id: GroupId,
  owner: Login,
  name: GroupName,
  /** Includes the owner. */
  memberCount: Type.Integer({ minimum: 1 }),
  createdAt: Timestamp,
})
export type Group = Static<typeof Group>

/** `GET /groups`: the groups that the account belongs to, newest first. */
export const GroupList = Type.Object({
  items: Type.Array(Group),
  /** Groups asserted by identity providers at the last sign-in, as `PROVIDER:NAME`; at most 1000. */
  proven: Type.Array(Type.String()),
})
export type GroupList = Static<typeof GroupList>

/** `POST /groups` (Idempotency-Key required). Names are unique per owner, else 409. */
export const NewGroup = Type.Object({ name: GroupName })
export type NewGroup = Static<typeof NewGroup>

/** A member of a group. */
export const GroupMember = Type.Object({ login: Login, joinedAt: Timestamp })
export type GroupMember = Static<typeof GroupMember>

/** `GET /groups/{id}/members`: visible to members, in the order they joined. */
export const GroupMemberList = Type.Object({ items: Type.Array(GroupMember) })
export type GroupMemberList = Static<typeof GroupMemberList>

/** The metadata of an invitation link, without its secret. */
export const Invitation = Type.Object({
  id: InvitationId,
  createdAt: Timestamp,
  expiresAt: Timestamp,
  /** How many more users can join with it. */
  usesLeft: Type.Integer({ minimum: 0 }),
})
export type Invitation = Static<typeof Invitation>

/** `GET /groups/{id}/invitations`: owner only. */
export const InvitationList = Type.Object({ items: Type.Array(Invitation) })
export type InvitationList = Static<typeof InvitationList>

/** `POST /groups/{id}/invitations`. */
export const NewInvitation = Type.Object({
  uses: Type.Integer({ minimum: 1, maximum: 500, default: 1 }),
  expiresInDays: Type.Integer({ minimum: 1, maximum: 30, default: 7 }),
})
export type NewInvitation = Static<typeof NewInvitation>

/** Response to `POST /groups/{id}/invitations`. This is the only time the token (`msi_…`) is shown. */
export const IssuedInvitation = Type.Object({ token: Type.String(), info: Invitation })
export type IssuedInvitation = Static<typeof IssuedInvitation>

/** Body of `POST /group-invitations/preview` and `…/accept`. Both return the `Group` (200). */
export const PresentedInvitation = Type.Object({ token: Type.String({ maxLength: 100 }) })
export type PresentedInvitation = Static<typeof PresentedInvitation>

/** The URL for joining a group. The secret is in the fragment, which is never sent to a server. */
export function invitationLink(baseUrl: string, token: string): string {
  return `${baseUrl.replace(/\/$/, '')}/groups/join#${token}`
}

/** Extracts the token from an invitation link or a bare token. */
export function readInvitation(text: string): string | undefined {
  return /(?:^|#)(msi_[A-Za-z0-9_-]{43})\s*$/.exec(text.trim())?.[1]
}
