import { publicationEndpoints } from '@muster/protocol/api/endpoints/sharing.ts'
import type { FastifyRequest } from 'fastify'
import { accountOf } from '../../http/auth/guard.ts'
import { createRouter } from '../../http/router.ts'
import { publishToMarket, requireNothingPrivate, withdrawFromMarket } from '../../market/publish.ts'
import { PUBLISHED_CLUSTERS, PUBLISHED_CONTEXTS, type PublishedKind } from '../../market/published-kinds.ts'
import type { App, Parts } from '../../parts.ts'
import type { Resource } from '../../sharing/kind.ts'
import { requireRight } from '../../sharing/require-right.ts'
import type { Repositories } from '../../store/repositories.ts'
import { entryDetails } from './market.ts'

/** Body limit for a listing with every character escaped. */
const BODY_LIMIT = 250_000

/** Registers the routes for publishing and withdrawing contexts and clusters. */
export function registerPublicationRoutes(app: App, parts: Parts): void {
  for (const kind of [PUBLISHED_CONTEXTS, PUBLISHED_CLUSTERS]) registerKind(app, parts, kind)
}

function registerKind(app: App, parts: Parts, kind: PublishedKind): void {
  const { store } = parts
  const endpoints = publicationEndpoints(kind.collection)

  const route = createRouter(app, parts, 'market')

  route(endpoints.publish, {
    bodyLimit: BODY_LIMIT,
    response: 'The public listing.',
    errors: [
      'not-found',
      'right-missing',
      'sealed-context',
      'private-values',
      'entry-hidden',
      'quota-exceeded',
      'too-large',
    ],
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

  route(endpoints.withdraw, {
    errors: ['not-found', 'right-missing'],
    handler: async (request) => {
      await store.write(async (tx) => {
        const resource = await findOwn(tx, request, kind, request.params.id)
        await withdrawFromMarket(parts, tx, accountOf(request), resource, request.query.version)
      })
    },
  })
}

function findOwn(read: Repositories, request: FastifyRequest, kind: PublishedKind, id: string): Promise<Resource> {
  return requireRight(read, accountOf(request), 'manage', (access) => kind.find(read, access, id))
}
