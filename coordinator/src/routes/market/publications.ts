import { VersionNumber } from '@muster/protocol/wire/contexts/contexts.ts'
import { MarketEntryDetails, Publication } from '@muster/protocol/wire/contexts/market.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { accountOf } from '../../http/auth/guard.ts'
import { needsAccount, noContent, nounOf, problems, success } from '../../http/route-schemas.ts'
import { publishToMarket, requireNothingPrivate, withdrawFromMarket } from '../../market/publish.ts'
import { PUBLISHED_CLUSTERS, PUBLISHED_CONTEXTS, type PublishedKind } from '../../market/published-kinds.ts'
import type { App, Parts } from '../../parts.ts'
import type { Resource } from '../../sharing/kind.ts'
import { requireRight } from '../../sharing/require-right.ts'
import type { Repositories } from '../../store/repositories.ts'
import { entryDetails } from './market.ts'

/** Body limit for a listing with every character escaped. */
const BODY_LIMIT = 250_000
const tags = ['market']
const account = ['not-signed-in', 'scope-missing', 'cross-site'] as const

/** Registers the routes for publishing and withdrawing contexts and clusters. */
export function registerPublicationRoutes(app: App, parts: Parts): void {
  for (const kind of [PUBLISHED_CONTEXTS, PUBLISHED_CLUSTERS]) registerKind(app, parts, kind)
}

function registerKind(app: App, parts: Parts, kind: PublishedKind): void {
  const { store } = parts
  const { path, scopes } = kind
  const noun = nounOf(path)
  const ById = Type.Object({ id: kind.idSchema })

  app.put(`${path}/:id/publication`, {
    bodyLimit: BODY_LIMIT,
    onRequest: parts.guards.account(scopes.write),
    schema: {
      tags,
      operationId: `publish${noun}`,
      summary: 'Publish a version in the market, or update the listing',
      ...needsAccount(scopes.write),
      params: ById,
      body: Publication,
      response: {
        200: success(MarketEntryDetails, 'The public listing.'),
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
      // Scan outside the transaction, which would block other writes. Versions are immutable, so this is safe.
      await requireNothingPrivate(
        store.read,
        { kind, resource: await findOwn(store.read, request, kind, id) },
        request.body,
      )
      return await store.write(async (tx) => {
        const resource = await findOwn(tx, request, kind, id)
        await publishToMarket(parts, tx, accountOf(request), { kind, resource }, request.body)
        return await entryDetails(tx, accountOf(request), resource.id)
      })
    },
  })

  app.delete(`${path}/:id/publication`, {
    onRequest: parts.guards.account(scopes.write),
    schema: {
      tags,
      operationId: `withdraw${noun}`,
      summary: 'Withdraw a version from the market; existing users keep it',
      ...needsAccount(scopes.write),
      params: ById,
      querystring: Type.Object({ version: VersionNumber }),
      response: { 204: noContent, ...problems(...account, 'not-found', 'right-missing') },
    },
    handler: async (request, reply) => {
      await store.write(async (tx) => {
        const resource = await findOwn(tx, request, kind, request.params.id)
        await withdrawFromMarket(parts, tx, accountOf(request), resource, request.query.version)
      })
      return reply.code(204).send(null)
    },
  })
}

function findOwn(read: Repositories, request: FastifyRequest, kind: PublishedKind, id: string): Promise<Resource> {
  return requireRight(read, accountOf(request), 'manage', (access) => kind.find(read, access, id))
}
