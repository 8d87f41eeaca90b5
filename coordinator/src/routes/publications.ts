import { VersionNumber } from '@muster/protocol/wire/contexts.ts'
import { DeprecationRequest } from '@muster/protocol/wire/entry-notices.ts'
import { MarketEntryDetails, Publication } from '@muster/protocol/wire/market.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { accountOf } from '../http/guard.ts'
import { answer, needsAccount, noContent, problems } from '../http/replies.ts'
import { deprecate } from '../market/deprecate.ts'
import { publishToMarket, requireNothingPrivate, withdrawFromMarket } from '../market/publish.ts'
import { PUBLISHED_CLUSTERS, PUBLISHED_CONTEXTS, type PublishedKind } from '../market/published-kinds.ts'
import type { App, Parts } from '../parts.ts'
import type { Thing } from '../sharing/kind.ts'
import { requireRight } from '../sharing/require-right.ts'
import type { Repositories } from '../store/repositories.ts'
import { entryDetails } from './market.ts'

/** The texts of an entry, each character escaped at worst. */
const BODY_LIMIT = 250_000
const tags = ['market']
const account = ['not-signed-in', 'scope-missing', 'cross-site'] as const

/** What owners do with their things in the market: the same routes for each kind. */
export function registerPublicationRoutes(app: App, parts: Parts): void {
  for (const kind of [PUBLISHED_CONTEXTS, PUBLISHED_CLUSTERS]) {
    registerPublishing(app, parts, kind)
    registerDeprecating(app, parts, kind)
  }
}

function registerPublishing(app: App, parts: Parts, kind: PublishedKind): void {
  const { path, scopes } = kind
  const ById = Type.Object({ id: kind.idSchema })
  const onRequest = parts.guards.account(scopes.write)
  const { store } = parts

  app.put(`${path}/:id/publication`, {
    bodyLimit: BODY_LIMIT,
    onRequest,
    schema: {
      tags,
      summary: 'Publish a version for everybody, or change what is said about the context',
      ...needsAccount(scopes.write),
      params: ById,
      body: Publication,
      response: {
        200: answer(MarketEntryDetails, 'As everybody sees it.'),
        ...problems(
          ...account,
          'not-found',
          'right-missing',
          'sealed-context',
          'private-values',
          'entry-hidden',
          'quota-exceeded',
          'too-large',
        ),
      },
    },
    handler: async (request) => {
      const { id } = request.params
      // Not in the transaction, for which others wait: a text may be long, and versions do not change.
      await requireNothingPrivate(
        store.read,
        { kind, thing: await findOwn(store.read, request, kind, id) },
        request.body,
      )
      return await store.write(async (tx) => {
        const thing = await findOwn(tx, request, kind, id)
        await publishToMarket(parts, tx, accountOf(request), { kind, thing }, request.body)
        return await entryDetails(tx, accountOf(request), thing.id)
      })
    },
  })

  app.delete(`${path}/:id/publication`, {
    onRequest,
    schema: {
      tags,
      summary: 'Take a version out of the market; whoever has it keeps it',
      ...needsAccount(scopes.write),
      params: ById,
      querystring: Type.Object({ version: VersionNumber }),
      response: { 204: noContent, ...problems(...account, 'not-found', 'right-missing') },
    },
    handler: async (request, reply) => {
      await store.write(async (tx) => {
        const thing = await findOwn(tx, request, kind, request.params.id)
        await withdrawFromMarket(parts, tx, accountOf(request), thing, request.query.version)
      })
      return reply.code(204).send(null)
    },
  })
}

function registerDeprecating(app: App, parts: Parts, kind: PublishedKind): void {
  const { path, scopes } = kind
  const ById = Type.Object({ id: kind.idSchema })
  const onRequest = parts.guards.account(scopes.write)
  const change = (request: FastifyRequest, id: string, wish: DeprecationRequest | undefined) =>
    parts.store.write(async (tx) => deprecate(tx, await findOwn(tx, request, kind, id), wish))

  app.put(`${path}/:id/deprecation`, {
    bodyLimit: 5000,
    onRequest,
    schema: {
      tags,
      summary: 'Tell everybody that a published context is outdated',
      ...needsAccount(scopes.write),
      params: ById,
      body: DeprecationRequest,
      response: { 204: noContent, ...problems(...account, 'not-found', 'right-missing') },
    },
    handler: async (request, reply) => {
      await change(request, request.params.id, request.body)
      return reply.code(204).send(null)
    },
  })

  app.delete(`${path}/:id/deprecation`, {
    onRequest,
    schema: {
      tags,
      summary: 'Take that back',
      ...needsAccount(scopes.write),
      params: ById,
      response: { 204: noContent, ...problems(...account, 'not-found', 'right-missing') },
    },
    handler: async (request, reply) => {
      await change(request, request.params.id, undefined)
      return reply.code(204).send(null)
    },
  })
}

function findOwn(read: Repositories, request: FastifyRequest, kind: PublishedKind, id: string): Promise<Thing> {
  return requireRight(read, accountOf(request), 'manage', (access) => kind.find(read, access, id))
}
