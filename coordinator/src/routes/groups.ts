import { Login } from '@muster/protocol/wire/accounts.ts'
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
} from '@muster/protocol/wire/groups.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import type { Wanted } from '../access.ts'
import { createGroup, invite, joinGroup, removeGroup, removeMember } from '../groups/groups.ts'
import { presentGroup, presentInvitation } from '../groups/present.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import { accountOf } from '../http/guard.ts'
import { createOnceByKey } from '../http/idempotency.ts'
import { answer, needsAccount, noContent, problems } from '../http/replies.ts'
import type { App, Parts } from '../parts.ts'
import { provenName } from '../sharing/audience.ts'
import { requireRight } from '../sharing/require-right.ts'
import type { ListedGroup } from '../store/groups.ts'
import { GROUP_PROOF_MS } from '../store/provider-groups.ts'
import type { Repositories } from '../store/repositories.ts'
import { hashToken } from '../token.ts'
import { wireTime } from '../wire-time.ts'

const SMALL_BODY = 4096
const tags = ['groups']
/** Groups of identity providers that a list shows: there may be thousands. All of them count. */
const MOST_PROVEN = 1000
const ById = Type.Object({ id: GroupId })
const IdempotencyKey = Type.Object({ 'idempotency-key': Type.Optional(Type.String({ maxLength: 200 })) })
const account = ['not-signed-in', 'scope-missing', 'cross-site'] as const
const found = [...account, 'not-found', 'right-missing'] as const
const keyed = ['idempotency-key-missing', 'idempotency-key-reused', 'request-in-flight'] as const

/** Groups of people with whom things are shared. */
export function registerGroupRoutes(app: App, parts: Parts): void {
  registerReading(app, parts)
  registerChanging(app, parts)
  registerInviting(app, parts)
  registerJoining(app, parts)
}

function registerReading(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('groups:read')
  const { read } = parts.store

  app.get('/groups', {
    onRequest,
    schema: {
      tags,
      summary: 'List the groups in which the account is',
      ...needsAccount('groups:read'),
      response: { 200: answer(GroupList, 'Newest first.'), ...problems(...account) },
    },
    handler: async (request) => {
      const { accountId, askedAt } = accountOf(request)
      const groups = await read.groups.of(accountId)
      const proven = await read.providerGroups.of(accountId, askedAt - GROUP_PROOF_MS)
      return { items: groups.map(presentGroup), proven: proven.slice(0, MOST_PROVEN).map(provenName) }
    },
  })

  app.get('/groups/:id/members', {
    onRequest,
    schema: {
      tags,
      summary: 'List the members of a group',
      ...needsAccount('groups:read'),
      params: ById,
      response: { 200: answer(GroupMemberList, 'Who first came first.'), ...problems(...found) },
    },
    handler: async (request) => {
      const { id } = await findGroup(read, request, request.params.id, 'read')
      const members = await read.groups.members(id)
      return { items: members.map(({ login, joinedAt }) => ({ login, joinedAt: wireTime(joinedAt) })) }
    },
  })
}

function registerChanging(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('groups:write')
  const onceByKey = createOnceByKey(parts)
  const { store } = parts

  app.post('/groups', {
    bodyLimit: SMALL_BODY,
    onRequest,
    schema: {
      tags,
      summary: 'Make a group',
      ...needsAccount('groups:write'),
      headers: IdempotencyKey,
      body: NewGroup,
      response: {
        201: answer(Group, 'Its owner is its first member.'),
        ...problems(...found, ...keyed, 'group-name-taken', 'too-many'),
      },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      const made = await onceByKey(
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
    onRequest,
    schema: {
      tags,
      summary: 'Remove a group; what is shared with it is no longer',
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
    onRequest,
    schema: {
      tags,
      summary: 'Remove somebody from a group, or leave it',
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
}

function registerInviting(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('groups:write')
  const { store, clock } = parts

  app.get('/groups/:id/invitations', {
    onRequest: parts.guards.account('groups:read'),
    schema: {
      tags,
      summary: 'List the links by which people can join',
      ...needsAccount('groups:read'),
      params: ById,
      response: { 200: answer(InvitationList, 'Newest first; for the owner.'), ...problems(...found) },
    },
    handler: async (request) => {
      const { id } = await findGroup(store.read, request, request.params.id, 'manage')
      return { items: (await store.read.invitations.of(id, clock.now())).map(presentInvitation) }
    },
  })

  app.post('/groups/:id/invitations', {
    bodyLimit: SMALL_BODY,
    onRequest,
    schema: {
      tags,
      summary: 'Make a link by which people join',
      ...needsAccount('groups:write'),
      params: ById,
      body: NewInvitation,
      response: {
        201: answer(IssuedInvitation, 'The only time that the token is shown.'),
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
    onRequest,
    schema: {
      tags,
      summary: 'Take such a link back; who has joined stays',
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
}

function registerJoining(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('groups:write')
  const { store, clock } = parts

  app.post('/group-invitations/preview', {
    bodyLimit: SMALL_BODY,
    onRequest,
    schema: {
      tags,
      summary: 'See into which group an invitation leads',
      ...needsAccount('groups:write'),
      body: PresentedInvitation,
      response: { 200: answer(Group, 'Nothing has changed.'), ...problems(...account, 'invitation-unknown') },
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
    onRequest,
    schema: {
      tags,
      summary: 'Join a group',
      ...needsAccount('groups:write'),
      body: PresentedInvitation,
      response: {
        200: answer(Group, 'The account is a member now.'),
        ...problems(...account, 'invitation-unknown', 'too-many'),
      },
    },
    handler: (request) => store.write((tx) => joinGroup(parts, tx, request.body.token, accountOf(request))),
  })
}

/** A group with which the caller may do so much. @throws {ApiError} not-found, right-missing */
function findGroup(read: Repositories, request: FastifyRequest, id: string, wanted: Wanted): Promise<ListedGroup> {
  return requireRight(read, accountOf(request), wanted, (access) => read.groups.find(access, id))
}
