import { DAY_MS } from '@muster/protocol/time/units.ts'
import type { Group, IssuedInvitation, NewInvitation } from '@muster/protocol/wire/accounts/groups.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import type { IdempotentResponse } from '../http/idempotency.ts'
import type { Parts } from '../parts.ts'
import { requireDiskSpace } from '../storage-quota.ts'
import type { ListedGroup } from '../store/sharing/groups.ts'
import type { Transaction } from '../store/store.ts'
import { hashToken, issueToken } from '../token.ts'
import { presentGroup, presentInvitation } from './present.ts'

/** Estimated size of a group, member or invitation row. */
const ROW_BYTES = 512

/** Creates a group with its owner as the first member. @throws {ApiError} group-name-taken, too-many, storage-full */
export async function createGroup(
  parts: Parts,
  tx: Transaction,
  by: AccountPrincipal,
  name: string,
): Promise<IdempotentResponse<Group>> {
  const { accountId: ownerId, login: owner } = by
  await requireCapacity(parts, tx, ownerId)
  const createdAt = parts.clock.now()
  const group = { id: parts.ids('grp'), ownerId, name, createdAt }
  if (!(await tx.groups.insert(group))) throw new ApiError('group-name-taken')
  await tx.groups.addMember(group.id, ownerId, createdAt)
  const listed = { ...group, owner, memberCount: 1 }
  await emitGroupEvent(parts, tx, listed, by, 'created')
  return { status: 201, headers: {}, body: presentGroup(listed) }
}

/** Deletes a group and all shares with it. */
export async function removeGroup(parts: Parts, tx: Transaction, group: ListedGroup, by: AccountPrincipal) {
  await emitGroupEvent(parts, tx, group, by, 'removed')
  await tx.shares.removeWith(group.id)
  await tx.groups.remove(group.id)
}

/** Removes a member. @throws {ApiError} not-found; invalid-request - the owner cannot leave */
export async function removeMember(
  parts: Parts,
  tx: Transaction,
  group: ListedGroup,
  login: string,
  by: AccountPrincipal,
): Promise<void> {
  if (login === group.owner) throw new ApiError('invalid-request', 'The owner cannot leave. Remove the group instead.')
  const member = await tx.accounts.byLogin(login)
  // Emit first, so that the departing member gets the event too.
  await emitGroupEvent(parts, tx, group, by, 'left', login)
  if (member === undefined || !(await tx.groups.removeMember(group.id, member.id))) throw notFound()
}

/** Creates an invitation link. @throws {ApiError} too-many, storage-full */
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
  requireDiskSpace(parts, ROW_BYTES)
  const token = issueToken('msi', parts.random)
  const expiresAt = createdAt + expiresInDays * DAY_MS
  const invitation = { id: parts.ids('inv'), groupId: group.id, createdAt, expiresAt, usesLeft: uses }
  await tx.invitations.insert(invitation, hashToken(token))
  return { token, info: presentInvitation(invitation) }
}

/**
 * Joins a group by invitation. An existing member does not consume a use.
 *
 * @throws {ApiError} invitation-unknown, too-many
 */
export async function joinGroup(parts: Parts, tx: Transaction, token: string, by: AccountPrincipal): Promise<Group> {
  const now = parts.clock.now()
  const invitation = await tx.invitations.byToken(hashToken(token), now)
  const group = invitation === undefined ? undefined : await tx.groups.byId(invitation.groupId)
  if (invitation === undefined || group === undefined) throw new ApiError('invitation-unknown')
  if ((await tx.groups.idsOf(by.accountId)).includes(group.id)) return presentGroup(group)
  await requireCapacity(parts, tx, by.accountId)
  if (group.memberCount >= parts.limits.membersPerGroup) throw new ApiError('too-many', 'This group is full.')
  await tx.groups.addMember(group.id, by.accountId, now)
  await tx.invitations.countUse(invitation.id)
  const joined = { ...group, memberCount: group.memberCount + 1 }
  await emitGroupEvent(parts, tx, joined, by, 'joined', by.login)
  return presentGroup(joined)
}

/** @throws {ApiError} too-many, storage-full */
async function requireCapacity(parts: Parts, tx: Transaction, accountId: string): Promise<void> {
  const groups = await tx.groups.idsOf(accountId)
  if (groups.length >= parts.limits.groupsPerAccount) throw new ApiError('too-many')
  requireDiskSpace(parts, ROW_BYTES)
}

/** Records the event for all members, because their access to shared resources changes with the group. */
async function emitGroupEvent(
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
