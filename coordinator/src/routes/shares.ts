import { Audience, NewShare, ShareList } from '@muster/protocol/wire/sharing.ts'
import { Type } from 'typebox'
import { SHARED_CLUSTERS } from '../clusters/shared-clusters.ts'
import { SHARED_CONTEXTS } from '../contexts/shared-contexts.ts'
import { accountOf } from '../http/guard.ts'
import { answer, needsAccount, noContent, problems } from '../http/replies.ts'
import { SHARED_MACHINES } from '../machines/shared-machines.ts'
import type { App, Parts } from '../parts.ts'
import type { SharedKind, Thing } from '../sharing/kind.ts'
import { createShares, type Shares } from '../sharing/shares.ts'

const SMALL_BODY = 16_384
const tags = ['sharing']
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found', 'right-missing'] as const

const cannotTake = [
  'name-taken',
  'cluster-name-taken',
  'cluster-deployed',
  'too-many',
  'quota-exceeded',
  'mesh-off',
] as const

/** With whom things are shared, and who takes them over: the same routes for each kind. */
export function registerShareRoutes(app: App, parts: Parts): void {
  registerKind(app, parts, SHARED_CONTEXTS)
  registerKind(app, parts, SHARED_CLUSTERS)
  registerKind(app, parts, SHARED_MACHINES)
}

function registerKind<T extends Thing>(app: App, parts: Parts, kind: SharedKind<T>): void {
  const shares = createShares(parts, kind)
  registerList(app, parts, kind, shares)
  registerChanges(app, parts, kind, shares)
  if (kind.giveTo !== undefined) registerTakeOver(app, parts, kind, shares)
}

type KindRoutes = Pick<SharedKind, 'path' | 'idSchema' | 'scopes'>

function registerList(app: App, parts: Parts, { path, idSchema, scopes }: KindRoutes, shares: Shares): void {
  app.get(`${path}/:id/shares`, {
    onRequest: parts.guards.account(scopes.read),
    schema: {
      tags,
      summary: 'List with whom it is shared',
      ...needsAccount(scopes.read),
      params: Type.Object({ id: idSchema }),
      response: { 200: answer(ShareList, 'The oldest first; for its owner alone.'), ...problems(...account) },
    },
    handler: async (request) => ({ items: [...(await shares.list(accountOf(request), request.params.id))] }),
  })
}

function registerChanges(app: App, parts: Parts, { path, idSchema, scopes }: KindRoutes, shares: Shares): void {
  const onRequest = parts.guards.account(scopes.write)
  const params = Type.Object({ id: idSchema })

  app.put(`${path}/:id/shares`, {
    bodyLimit: SMALL_BODY,
    onRequest,
    schema: {
      tags,
      summary: 'Share it with somebody, or change what she may do with it',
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
    onRequest,
    schema: {
      tags,
      summary: 'Stop sharing it with somebody, or give back what somebody shares with you',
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

function registerTakeOver(app: App, parts: Parts, { path, idSchema, scopes }: KindRoutes, shares: Shares): void {
  app.post(`${path}/:id/owner`, {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account(scopes.write),
    schema: {
      tags,
      summary: 'Become its owner, as its present one has offered',
      ...needsAccount(scopes.write),
      params: Type.Object({ id: idSchema }),
      response: { 204: noContent, ...problems(...account, ...cannotTake) },
    },
    handler: async (request, reply) => {
      await shares.takeOver(accountOf(request), request.params.id)
      return reply.code(204).send(null)
    },
  })
}
