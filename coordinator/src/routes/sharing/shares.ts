import { shareEndpoints } from '@muster/protocol/api/endpoints/sharing.ts'
import { SHARED_CLUSTERS } from '../../clusters/shared-clusters.ts'
import { SHARED_CONTEXTS } from '../../contexts/shared-contexts.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { createRouter } from '../../http/router.ts'
import type { App, Parts } from '../../parts.ts'
import type { Resource, SharedKind } from '../../sharing/kind.ts'
import { createShares } from '../../sharing/shares.ts'

const SMALL_BODY = 16_384

/** Registers the routes for shares, for each kind of resource. */
export function registerShareRoutes(app: App, parts: Parts): void {
  registerKind(app, parts, SHARED_CONTEXTS)
  registerKind(app, parts, SHARED_CLUSTERS)
}

function registerKind<T extends Resource>(app: App, parts: Parts, kind: SharedKind<T>): void {
  const shares = createShares(parts, kind)
  const endpoints = shareEndpoints(kind.collection)

  const route = createRouter(app, parts, 'sharing')

  route(endpoints.list, {
    response: 'Oldest first; owner only.',
    errors: ['not-found', 'right-missing'],
    handler: async (request) => ({ items: [...(await shares.list(accountOf(request), request.params.id))] }),
  })

  route(endpoints.set, {
    bodyLimit: SMALL_BODY,
    errors: ['not-found', 'right-missing', 'unknown-person', 'too-many'],
    handler: async (request) => {
      await shares.set(accountOf(request), request.params.id, request.body)
    },
  })

  route(endpoints.end, {
    errors: ['not-found', 'right-missing'],
    handler: async (request) => {
      await shares.end(accountOf(request), request.params.id, request.query.with)
    },
  })
}
