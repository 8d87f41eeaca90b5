import { Login } from '@muster/protocol/wire/accounts/accounts.ts'
import {
  Group,
  GroupId,
  GroupList,
  GroupMemberList,
  InvitationId,
  InvitationList,
  IssuedInvitation,
  NewGroup,
  NewInvitation,
  PresentedInvitation,
} from '@muster/protocol/wire/accounts/groups.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import type { Permission } from '../../access.ts'
import { createGroup, invite, joinGroup, removeGroup, removeMember } from '../../groups/groups.ts'
import { presentGroup, presentInvitation } from '../../groups/present.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { ApiError, notFound } from '../../http/errors/api-error.ts'
import { createIdempotencyGuard } from '../../http/idempotency.ts'
import { IdempotencyKey, needsAccount, noContent, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import { provenName } from '../../sharing/audience.ts'
import { requireRight } from '../../sharing/require-right.ts'
import { GROUP_PROOF_MS } from '../../store/accounts/provider-groups.ts'
import type { Repositories } from '../../store/repositories.ts'
import type { ListedGroup } from '../../store/sharing/groups.ts'
import { hashToken } from '../../token.ts'
import { wireTime } from '../../wire-time.ts'

const SMALL_BODY = 4096
const tags = ['groups']
/** Maximum identity provider groups in the list. Groups that are not shown still grant access. */
const MAX_PROVIDER_GROUPS = 1000
const ById = Type.Object({ id: GroupId })
const account = ['not-signed-in', 'scope-missing', 'cross-site'] as const
const found = [...account, 'not-found', 'right-missing'] as const
const keyed = ['idempotency-key-missing', 'idempotency-key-reused', 'request-in-flight'] as const

/** Registers the routes for groups, members and invitations. */
export function registerGroupRoutes(app: App, parts: Parts): void {
  const { store, clock } = parts
  const { read } = parts.store
  const runIdempotent = createIdempotencyGuard(parts)

  app.get('/groups', {
    onRequest: parts.guards.account('groups:read'),
    schema: {
      tags,
      operationId: 'listGroups',
      summary: 'List the account’s groups',
      ...needsAccount('groups:read'),
      response: { 200: success(GroupList, 'Newest first.'), ...problems(...account) },
    },
    handler: async (request) => {
      const { accountId, requestedAt } = accountOf(request)
      const groups = await read.groups.of(accountId)
      const proven = await read.providerGroups.of(accountId, requestedAt - GROUP_PROOF_MS)
      return { items: groups.map(presentGroup), proven: proven.slice(0, MAX_PROVIDER_GROUPS).map(provenName) }
    },
  })

  app.get('/groups/:id/members', {
    onRequest: parts.guards.account('groups:read'),
    schema: {
      tags,
      operationId: 'listGroupMembers',
      summary: 'List the members of a group',
      ...needsAccount('groups:read'),
      params: ById,
      response: { 200: success(GroupMemberList, 'In order of joining.'), ...problems(...found) },
    },
    handler: async (request) => {
      const { id } = await findGroup(read, request, request.params.id, 'read')
      const members = await read.groups.members(id)
      return { items: members.map(({ login, joinedAt }) => ({ login, joinedAt: wireTime(joinedAt) })) }
    },
  })

  app.post('/groups', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('groups:write'),
    schema: {
      tags,
      operationId: 'createGroup',
      summary: 'Create a group',
      ...needsAccount('groups:write'),
      headers: IdempotencyKey,
      body: NewGroup,
      response: {
        201: success(Group, 'The owner is the first member.'),
        ...problems(...found, ...keyed, 'group-name-taken', 'too-many'),
      },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      const made = await runIdempotent(
        request,
        reply,
        by.accountId,
        (tx) => createGroup(parts, tx, by, request.body.name),
        (tx, { id }) => findGroup(tx, request, id, 'read'),
      )
      return reply.send(made)
    },
  })

  app.delete('/groups/:id', {
    onRequest: parts.guards.account('groups:write'),
    schema: {
      tags,
      operationId: 'deleteGroup',
      summary: 'Delete a group and all shares with it',
      ...needsAccount('groups:write'),
      params: ById,
      response: { 204: noContent, ...problems(...found) },
    },
    handler: async (request, reply) => {
      await store.write(async (tx) => {
        const group = await findGroup(tx, request, request.params.id, 'manage')
        await removeGroup(parts, tx, group, accountOf(request))
      })
      return reply.code(204).send(null)
    },
  })

  app.delete('/groups/:id/members/:login', {
    onRequest: parts.guards.account('groups:write'),
    schema: {
      tags,
      operationId: 'removeGroupMember',
      summary: 'Remove a member from a group, or leave it',
      ...needsAccount('groups:write'),
      params: Type.Object({ id: GroupId, login: Login }),
      response: { 204: noContent, ...problems(...found) },
    },
    handler: async (request, reply) => {
      const { id, login } = request.params
      const by = accountOf(request)
      await store.write(async (tx) => {
        const group = await findGroup(tx, request, id, login === by.login ? 'read' : 'manage')
        await removeMember(parts, tx, group, login, by)
      })
      return reply.code(204).send(null)
    },
  })

  app.get('/groups/:id/invitations', {
    onRequest: parts.guards.account('groups:read'),
    schema: {
      tags,
      operationId: 'listGroupInvitations',
      summary: 'List a group’s invitation links',
      ...needsAccount('groups:read'),
      params: ById,
      response: { 200: success(InvitationList, 'Newest first; owner only.'), ...problems(...found) },
    },
    handler: async (request) => {
      const { id } = await findGroup(store.read, request, request.params.id, 'manage')
      return { items: (await store.read.invitations.of(id, clock.now())).map(presentInvitation) }
    },
  })

  app.post('/groups/:id/invitations', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('groups:write'),
    schema: {
      tags,
      operationId: 'createGroupInvitation',
      summary: 'Create an invitation link',
      ...needsAccount('groups:write'),
      params: ById,
      body: NewInvitation,
      response: {
        201: success(IssuedInvitation, 'The token is shown only once.'),
        ...problems(...found, 'too-many'),
      },
    },
    handler: async (request, reply) => {
      const issued = await store.write(async (tx) =>
        invite(parts, tx, await findGroup(tx, request, request.params.id, 'manage'), request.body),
      )
      return reply.code(201).header('cache-control', 'no-store').send(issued)
    },
  })

  app.delete('/groups/:id/invitations/:invitation', {
    onRequest: parts.guards.account('groups:write'),
    schema: {
      tags,
      operationId: 'revokeGroupInvitation',
      summary: 'Revoke an invitation link; existing members stay',
      ...needsAccount('groups:write'),
      params: Type.Object({ id: GroupId, invitation: InvitationId }),
      response: { 204: noContent, ...problems(...found) },
    },
    handler: async (request, reply) => {
      await store.write(async (tx) => {
        const { id } = await findGroup(tx, request, request.params.id, 'manage')
        if (!(await tx.invitations.remove(id, request.params.invitation))) throw notFound()
      })
      return reply.code(204).send(null)
    },
  })

  app.post('/group-invitations/preview', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('groups:write'),
    schema: {
      tags,
      operationId: 'previewGroupInvitation',
      summary: 'Preview the group of an invitation',
      ...needsAccount('groups:write'),
      body: PresentedInvitation,
      response: {
        200: success(Group, 'The invitation is not used up.'),
        ...problems(...account, 'invitation-unknown'),
      },
    },
    handler: async (request) => {
      const invitation = await store.read.invitations.byToken(hashToken(request.body.token), clock.now())
      const group = invitation === undefined ? undefined : await store.read.groups.byId(invitation.groupId)
      if (group === undefined) throw new ApiError('invitation-unknown')
      return presentGroup(group)
    },
  })

  app.post('/group-invitations/accept', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('groups:write'),
    schema: {
      tags,
      operationId: 'acceptGroupInvitation',
      summary: 'Join a group',
      ...needsAccount('groups:write'),
      body: PresentedInvitation,
      response: {
        200: success(Group, 'The account is now a member.'),
        ...problems(...account, 'invitation-unknown', 'too-many'),
      },
    },
    handler: (request) => store.write((tx) => joinGroup(parts, tx, request.body.token, accountOf(request))),
  })
}

/** Returns a group on which the caller has this permission. @throws {ApiError} not-found, right-missing */
function findGroup(
  read: Repositories,
  request: FastifyRequest,
  id: string,
  permission: Permission,
): Promise<ListedGroup> {
  return requireRight(read, accountOf(request), permission, (access) => read.groups.find(access, id))
}
