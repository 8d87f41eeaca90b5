import { ADMINISTRATION_ENDPOINTS } from '@muster/protocol/api/endpoints/administration.ts'
import { MARKET_ENDPOINTS } from '@muster/protocol/api/endpoints/market.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { createRouter } from '../../http/router.ts'
import { moderate, presentModerated } from '../../market/moderate.ts'
import type { App, Parts } from '../../parts.ts'
import { requireDiskSpace } from '../../storage-quota.ts'
import { isListed } from '../../store/market/market.ts'
import type { Transaction } from '../../store/store.ts'

const SMALL_BODY = 5000
const ROW_BYTES = 512

/** Registers the routes for stars, reports and moderation in the market. */
export function registerMarketFeedbackRoutes(app: App, parts: Parts): void {
  const { store } = parts
  const change = (id: string, act: (tx: Transaction) => Promise<void>) =>
    parts.store.write(async (tx) => {
      const entry = await tx.market.find(id)
      if (entry === undefined || !isListed(entry)) throw notFound()
      requireDiskSpace(parts, ROW_BYTES)
      await act(tx)
    })

  const route = createRouter(app, parts, 'market')

  for (const [endpoint, isStarred] of [
    [MARKET_ENDPOINTS.star, true],
    [MARKET_ENDPOINTS.unstar, false],
  ] as const) {
    route(endpoint, {
      errors: ['not-found'],
      handler: async (request) => {
        const { id } = request.params
        const { accountId } = accountOf(request)
        await change(id, (tx) => tx.marketFeedback.setStar(id, accountId, isStarred))
      },
    })
  }

  route(MARKET_ENDPOINTS.report, {
    bodyLimit: SMALL_BODY,
    errors: ['not-found'],
    handler: async (request) => {
      const { id } = request.params
      const { accountId, requestedAt: reportedAt } = accountOf(request)
      const { reason } = request.body
      await change(id, (tx) => tx.marketFeedback.report(id, accountId, { reason, reportedAt }))
    },
  })

  route(ADMINISTRATION_ENDPOINTS.market, {
    tag: 'administration',
    response: 'Includes each entry’s reports, newest first.',
    errors: ['invalid-cursor'],
    handler: async (request, reply) =>
      parts.paginate(request, reply, {
        scope: ['administration', 'market'],
        query: request.query,
        read: (page) => store.read.marketFeedback.flagged(page),
        keyOf: (id) => id,
        present: (ids) => presentModerated(store.read, ids),
      }),
  })

  route(ADMINISTRATION_ENDPOINTS.moderate, {
    tag: 'administration',
    bodyLimit: SMALL_BODY,
    errors: ['not-found'],
    handler: async (request) => {
      await store.write((tx) => moderate(parts, tx, accountOf(request), request.params.id, request.body))
    },
  })
}
