import { Audience, NewShare, ShareList } from '@muster/protocol/wire/accounts/sharing.ts'
import { Type } from 'typebox'
import { SHARED_CLUSTERS } from '../../clusters/shared-clusters.ts'
import { SHARED_CONTEXTS } from '../../contexts/shared-contexts.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { needsAccount, noContent, nounOf, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import type { Resource, SharedKind } from '../../sharing/kind.ts'
import { createShares } from '../../sharing/shares.ts'

const SMALL_BODY = 16_384
const tags = ['sharing']
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found', 'right-missing'] as const

/** Registers the routes for shares, for each kind of resource. */
export function registerShareRoutes(app: App, parts: Parts): void {
  registerKind(app, parts, SHARED_CONTEXTS)
  registerKind(app, parts, SHARED_CLUSTERS)
}

function registerKind<T extends Resource>(app: App, parts: Parts, kind: SharedKind<T>): void {
  const shares = createShares(parts, kind)
  const { path, idSchema, scopes } = kind
  const noun = nounOf(path)
  const params = Type.Object({ id: idSchema })

  app.get(`${path}/:id/shares`, {
    onRequest: parts.guards.account(scopes.read),
    schema: {
      tags,
      operationId: `list${noun}Shares`,
      summary: 'List shares',
      ...needsAccount(scopes.read),
      params: Type.Object({ id: idSchema }),
      response: { 200: success(ShareList, 'Oldest first; owner only.'), ...problems(...account) },
    },
    handler: async (request) => ({ items: [...(await shares.list(accountOf(request), request.params.id))] }),
  })

  app.put(`${path}/:id/shares`, {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account(scopes.write),
    schema: {
      tags,
      operationId: `share${noun}`,
      summary: 'Share with a user or group, or change their right',
      ...needsAccount(scopes.write),
      params,
      body: NewShare,
      response: { 204: noContent, ...problems(...account, 'unknown-person', 'too-many') },
    },
    handler: async (request, reply) => {
      await shares.set(accountOf(request), request.params.id, request.body)
      return reply.code(204).send(null)
    },
  })

  app.delete(`${path}/:id/shares`, {
    onRequest: parts.guards.account(scopes.write),
    schema: {
      tags,
      operationId: `unshare${noun}`,
      summary: 'Remove a share, or leave something that is shared with you',
      ...needsAccount(scopes.write),
      params,
      querystring: Type.Object({ with: Audience }),
      response: { 204: noContent, ...problems(...account) },
    },
    handler: async (request, reply) => {
      await shares.end(accountOf(request), request.params.id, request.query.with)
      return reply.code(204).send(null)
    },
  })
}
