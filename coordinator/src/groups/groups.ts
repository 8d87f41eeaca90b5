import { DAY_MS } from '@muster/protocol/time/units.ts'
import type { Group, IssuedInvitation, NewInvitation } from '@muster/protocol/wire/groups.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import type { KeyedAnswer } from '../http/idempotency.ts'
import type { AccountPrincipal } from '../http/principal.ts'
import type { Parts } from '../parts.ts'
import { requireRoom } from '../storage-quota.ts'
import type { ListedGroup } from '../store/groups.ts'
import type { Transaction } from '../store/store.ts'
import { hashToken, issueToken } from '../token.ts'
import { presentGroup, presentInvitation } from './present.ts'

/** A group, a member or an invitation. */
const ROW_BYTES = 512

/** Makes a group, with its owner as the first member. @throws {ApiError} group-name-taken, too-many, storage-full */
export async function createGroup(
  parts: Parts,
  tx: Transaction,
  by: AccountPrincipal,
  name: string,
): Promise<KeyedAnswer<Group>> {
  const { accountId: ownerId, login: owner } = by
  await requirePlace(parts, tx, ownerId)
  const createdAt = parts.clock.now()
  const group = { id: parts.ids('grp'), ownerId, name, createdAt }
  if (!(await tx.groups.insert(group))) throw new ApiError('group-name-taken')
  await tx.groups.addMember(group.id, ownerId, createdAt)
  const listed = { ...group, owner, memberCount: 1 }
  await tellOfGroup(parts, tx, listed, by, 'created')
  return { status: 201, headers: {}, body: presentGroup(listed) }
}

/** Ends a group with all that is shared with it. */
export async function removeGroup(parts: Parts, tx: Transaction, group: ListedGroup, by: AccountPrincipal) {
  await tellOfGroup(parts, tx, group, by, 'removed')
  await tx.shares.removeWith(group.id)
  await tx.groups.remove(group.id)
}

/** @throws {ApiError} not-found; invalid-request - its owner stays as long as the group does */
export async function removeMember(
  parts: Parts,
  tx: Transaction,
  group: ListedGroup,
  login: string,
  by: AccountPrincipal,
): Promise<void> {
  if (login === group.owner) throw new ApiError('invalid-request', 'The owner cannot leave. Remove the group instead.')
  const member = await tx.accounts.byLogin(login)
  // Before it ends: whoever leaves is told, too.
  await tellOfGroup(parts, tx, group, by, 'left', login)
  if (member === undefined || !(await tx.groups.removeMember(group.id, member.id))) throw notFound()
}

/** Makes a link by which people join. @throws {ApiError} too-many, storage-full */
export async function invite(
  parts: Parts,
  tx: Transaction,
  group: ListedGroup,
  { uses, expiresInDays }: NewInvitation,
): Promise<IssuedInvitation> {
  const createdAt = parts.clock.now()
  if ((await tx.invitations.of(group.id, createdAt)).length >= parts.limits.invitationsPerGroup) {
    throw new ApiError('too-many')
  }
  requireRoom(parts, ROW_BYTES)
  const token = issueToken('msi', parts.random)
  const expiresAt = createdAt + expiresInDays * DAY_MS
  const invitation = { id: parts.ids('inv'), groupId: group.id, createdAt, expiresAt, usesLeft: uses }
  await tx.invitations.insert(invitation, hashToken(token))
  return { token, info: presentInvitation(invitation) }
}

/** Joins with an invitation; who is in the group already uses none up. @throws {ApiError} invitation-unknown, too-many */
export async function joinGroup(parts: Parts, tx: Transaction, token: string, by: AccountPrincipal): Promise<Group> {
  const now = parts.clock.now()
  const invitation = await tx.invitations.byToken(hashToken(token), now)
  const group = invitation === undefined ? undefined : await tx.groups.byId(invitation.groupId)
  if (invitation === undefined || group === undefined) throw new ApiError('invitation-unknown')
  if ((await tx.groups.idsOf(by.accountId)).includes(group.id)) return presentGroup(group)
  await requirePlace(parts, tx, by.accountId)
  if (group.memberCount >= parts.limits.membersPerGroup) throw new ApiError('too-many', 'This group is full.')
  await tx.groups.addMember(group.id, by.accountId, now)
  await tx.invitations.countUse(invitation.id)
  const joined = { ...group, memberCount: group.memberCount + 1 }
  await tellOfGroup(parts, tx, joined, by, 'joined', by.login)
  return presentGroup(joined)
}

/** @throws {ApiError} too-many, storage-full */
async function requirePlace(parts: Parts, tx: Transaction, accountId: string): Promise<void> {
  const groups = await tx.groups.idsOf(accountId)
  if (groups.length >= parts.limits.groupsPerAccount) throw new ApiError('too-many')
  requireRoom(parts, ROW_BYTES)
}

/** Tells all members: what is shared with the group comes and goes with it. */
async function tellOfGroup(
  { clock }: Parts,
  tx: Transaction,
  group: ListedGroup,
  by: AccountPrincipal,
  change: 'created' | 'removed' | 'joined' | 'left',
  member?: string,
): Promise<void> {
  await tx.events.appendFor(await tx.groups.accountsIn([group.id]), {
    at: clock.now(),
    type: 'group-changed',
    subject: group.id,
    actor: by.accountId,
    data: { name: referenceOf(group), change, ...(member === undefined ? {} : { member }) },
  })
}
