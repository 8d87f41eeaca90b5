import { MARKET_ENDPOINTS } from '@muster/protocol/api/endpoints/market.ts'
import type { MarketEntryDetails } from '@muster/protocol/wire/contexts/market.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { Caller } from '../../access.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { createRouter } from '../../http/router.ts'
import { presentEntries } from '../../market/present.ts'
import { searchTerms } from '../../market/search-terms.ts'
import type { App, Parts } from '../../parts.ts'
import { isListed } from '../../store/market/market.ts'
import type { Repositories } from '../../store/repositories.ts'

/** Registers the routes for browsing and searching the market. */
export function registerMarketRoutes(app: App, parts: Parts): void {
  const { read } = parts.store

  const route = createRouter(app, parts, 'market')

  route(MARKET_ENDPOINTS.list, {
    response: 'In the requested order.',
    errors: ['invalid-cursor'],
    handler: async (request, reply) => {
      const { query = '', tag, owner, name, kind, category, sort } = request.query
      const requested = searchTerms(query, tag)
      const options = withoutUndefined({ owner, name, kind, category, sort })
      const isOnlyPunctuation = requested.length === 0 && query.trim() !== ''
      return parts.paginate(request, reply, {
        scope: ['market', query, tag ?? '', JSON.stringify(options)],
        query: request.query,
        read: async (page) => (isOnlyPunctuation ? [] : read.marketTerms.search(requested, page, options)),
        keyOf: ({ cursor }) => cursor,
        present: async (matches) => presentEntries(read, await read.market.byIds(matches.map(({ id }) => id))),
      })
    },
  })

  route(MARKET_ENDPOINTS.get, {
    response: 'Its versions are at /contexts/{id}/versions, or at /clusters/{id}/versions.',
    errors: ['not-found'],
    handler: (request) => entryDetails(read, request.principal ? accountOf(request) : undefined, request.params.id),
  })
}

/** Returns the details of a market entry. @throws {ApiError} not-found, also if all versions were withdrawn */
export async function entryDetails(
  read: Repositories,
  caller: Caller | undefined,
  id: string,
): Promise<MarketEntryDetails> {
  const entry = await read.market.find(id)
  const [presented] = entry === undefined || !isListed(entry) ? [] : await presentEntries(read, [entry])
  if (presented === undefined) throw notFound()
  const isStarred = caller !== undefined && (await read.marketFeedback.hasStarred(id, caller.accountId))
  const description = await read.market.description(id)
  const published = (await read.market.versions(id)).filter(({ isWithdrawn }) => !isWithdrawn)
  const versions = published.map(({ version }) => version)
  return { ...presented, versions, description, isStarred }
}
