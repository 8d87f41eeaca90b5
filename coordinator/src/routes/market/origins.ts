import { OriginResponse, SeenOrigin } from '@muster/protocol/wire/contexts/contexts.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { accountOf } from '../../http/auth/guard.ts'
import { needsAccount, noContent, nounOf, problems, success } from '../../http/route-schemas.ts'
import { COPIED_CLUSTERS, COPIED_CONTEXTS, type CopiedKind } from '../../market/copied-kinds.ts'
import { type Copy, noteOrigin, readOrigin } from '../../market/origins.ts'
import type { App, Parts } from '../../parts.ts'
import { requireRight } from '../../sharing/require-right.ts'
import type { Repositories } from '../../store/repositories.ts'

const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found', 'right-missing'] as const

/** Registers the routes for the origins of copies. They are owner-only, because the original may be private. */
export function registerOriginRoutes(app: App, parts: Parts): void {
  for (const kind of [COPIED_CONTEXTS, COPIED_CLUSTERS]) registerKind(app, parts, kind)
}

function registerKind(app: App, { store, guards }: Parts, kind: CopiedKind): void {
  const { path, scopes } = kind
  const noun = nounOf(path)
  const tags = [path.slice(1)]
  const ById = Type.Object({ id: kind.idSchema })

  app.get(`${path}/:id/origin`, {
    onRequest: guards.account(scopes.read),
    schema: {
      tags,
      operationId: `get${noun}Origin`,
      summary: 'Get the origin of a copy, and the origin’s latest version',
      ...needsAccount(scopes.read),
      params: ById,
      response: { 200: success(OriginResponse, 'Empty if this is not a copy.'), ...problems(...account) },
    },
    handler: async (request) => {
      const copy = await findOwn(store.read, request, kind, request.params.id)
      const origin = await readOrigin(store.read, accountOf(request), copy)
      return origin === undefined ? {} : { origin }
    },
  })

  app.put(`${path}/:id/origin`, {
    bodyLimit: 1000,
    onRequest: guards.account(scopes.write),
    schema: {
      tags,
      operationId: `set${noun}Origin`,
      summary: 'Record the origin of a copy, or which version of the origin was last reviewed',
      ...needsAccount(scopes.write),
      params: ById,
      body: SeenOrigin,
      response: { 204: noContent, ...problems(...account) },
    },
    handler: async (request, reply) => {
      await store.write(async (tx) => {
        const copy = await findOwn(tx, request, kind, request.params.id)
        await noteOrigin(tx, accountOf(request), copy, request.body)
      })
      return reply.code(204).send(null)
    },
  })
}

async function findOwn(read: Repositories, request: FastifyRequest, kind: CopiedKind, id: string): Promise<Copy> {
  await requireRight(read, accountOf(request), 'manage', (access) => kind.find(read, access, id))
  return { kind, id }
}
