import { GROUP_ENDPOINTS } from '@muster/protocol/api/endpoints/groups.ts'
import type { FastifyRequest } from 'fastify'
import type { Permission } from '../../access.ts'
import { createGroup, invite, joinGroup, removeGroup, removeMember } from '../../groups/groups.ts'
import { presentGroup, presentInvitation } from '../../groups/present.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { ApiError, notFound } from '../../http/errors/api-error.ts'
import { createIdempotencyGuard } from '../../http/idempotency.ts'
import { createRouter } from '../../http/router.ts'
import type { App, Parts } from '../../parts.ts'
import { provenName } from '../../sharing/audience.ts'
import { requireRight } from '../../sharing/require-right.ts'
import { GROUP_PROOF_MS } from '../../store/accounts/provider-groups.ts'
import type { Repositories } from '../../store/repositories.ts'
import type { ListedGroup } from '../../store/sharing/groups.ts'
import { hashToken } from '../../token.ts'
import { wireTime } from '../../wire-time.ts'

const SMALL_BODY = 4096
/** Maximum identity provider groups in the list. Groups that are not shown still grant access. */
const MAX_PROVIDER_GROUPS = 1000

/** Registers the routes for groups, members and invitations. */
export function registerGroupRoutes(app: App, parts: Parts): void {
  const { store, clock } = parts
  const { read } = parts.store
  const runIdempotent = createIdempotencyGuard(parts)

  const route = createRouter(app, parts, 'groups')

  route(GROUP_ENDPOINTS.list, {
    response: 'Newest first.',
    handler: async (request) => {
      const { accountId, requestedAt } = accountOf(request)
      const groups = await read.groups.of(accountId)
      const proven = await read.providerGroups.of(accountId, requestedAt - GROUP_PROOF_MS)
      return { items: groups.map(presentGroup), proven: proven.slice(0, MAX_PROVIDER_GROUPS).map(provenName) }
    },
  })

  route(GROUP_ENDPOINTS.members, {
    response: 'In order of joining.',
    errors: ['not-found', 'right-missing'],
    handler: async (request) => {
      const { id } = await findGroup(read, request, request.params.id, 'read')
      const members = await read.groups.members(id)
      return { items: members.map(({ login, joinedAt }) => ({ login, joinedAt: wireTime(joinedAt) })) }
    },
  })

  route(GROUP_ENDPOINTS.create, {
    bodyLimit: SMALL_BODY,
    response: 'The owner is the first member.',
    errors: ['not-found', 'right-missing', 'request-in-flight', 'group-name-taken', 'too-many'],
    handler: async (request, reply) => {
      const by = accountOf(request)
      const made = await runIdempotent(
        request,
        reply,
        by.accountId,
        (tx) => createGroup(parts, tx, by, request.body.name),
        (tx, { id }) => findGroup(tx, request, id, 'read'),
      )
      return made
    },
  })

  route(GROUP_ENDPOINTS.remove, {
    errors: ['not-found', 'right-missing'],
    handler: async (request) => {
      await store.write(async (tx) => {
        const group = await findGroup(tx, request, request.params.id, 'manage')
        await removeGroup(parts, tx, group, accountOf(request))
      })
    },
  })

  route(GROUP_ENDPOINTS.removeMember, {
    errors: ['not-found', 'right-missing'],
    handler: async (request) => {
      const { id, login } = request.params
      const by = accountOf(request)
      await store.write(async (tx) => {
        const group = await findGroup(tx, request, id, login === by.login ? 'read' : 'manage')
        await removeMember(parts, tx, group, login, by)
      })
    },
  })

  route(GROUP_ENDPOINTS.invitations, {
    response: 'Newest first; owner only.',
    errors: ['not-found', 'right-missing'],
    handler: async (request) => {
      const { id } = await findGroup(store.read, request, request.params.id, 'manage')
      return { items: (await store.read.invitations.of(id, clock.now())).map(presentInvitation) }
    },
  })

  route(GROUP_ENDPOINTS.invite, {
    bodyLimit: SMALL_BODY,
    response: 'The token is shown only once.',
    errors: ['not-found', 'right-missing', 'too-many'],
    handler: async (request, reply) => {
      const issued = await store.write(async (tx) =>
        invite(parts, tx, await findGroup(tx, request, request.params.id, 'manage'), request.body),
      )
      reply.header('cache-control', 'no-store')
      return issued
    },
  })

  route(GROUP_ENDPOINTS.revokeInvitation, {
    errors: ['not-found', 'right-missing'],
    handler: async (request) => {
      await store.write(async (tx) => {
        const { id } = await findGroup(tx, request, request.params.id, 'manage')
        if (!(await tx.invitations.remove(id, request.params.invitation))) throw notFound()
      })
    },
  })

  route(GROUP_ENDPOINTS.previewInvitation, {
    bodyLimit: SMALL_BODY,
    response: 'The invitation is not used up.',
    errors: ['invitation-unknown'],
    handler: async (request) => {
      const invitation = await store.read.invitations.byToken(hashToken(request.body.token), clock.now())
      const group = invitation === undefined ? undefined : await store.read.groups.byId(invitation.groupId)
      if (group === undefined) throw new ApiError('invitation-unknown')
      return presentGroup(group)
    },
  })

  route(GROUP_ENDPOINTS.join, {
    bodyLimit: SMALL_BODY,
    response: 'The account is now a member.',
    errors: ['invitation-unknown', 'too-many'],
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
