import { Login } from '@muster/protocol/wire/accounts/accounts.ts'
import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import {
  Category,
  ENTRY_KINDS,
  EntryId,
  MARKET_SORTS,
  MarketEntry,
  MarketEntryDetails,
  Tag,
} from '@muster/protocol/wire/contexts/market.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { Type } from 'typebox'
import type { Caller } from '../../access.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { needsAccount, problems, success } from '../../http/route-schemas.ts'
import { NO_NUL } from '../../http/validation/json-body.ts'
import { presentEntries } from '../../market/present.ts'
import { createReaderGuard } from '../../market/reader-guard.ts'
import { searchTerms } from '../../market/search-terms.ts'
import type { App, Parts } from '../../parts.ts'
import { isListed } from '../../store/market/market.ts'
import type { Repositories } from '../../store/repositories.ts'

const tags = ['market']
const ById = Type.Object({ id: EntryId })
const account = ['not-signed-in', 'scope-missing', 'cross-site'] as const
const ListQuery = Type.Object({
  ...PageQuery.properties,
  query: Type.Optional(
    Type.String({ description: 'Words or prefixes to match in the name, title, summary, tags or owner' }),
  ),
  kind: Type.Optional(Type.Enum(ENTRY_KINDS)),
  category: Type.Optional(Category),
  sort: Type.Optional(Type.Enum(MARKET_SORTS)),
  tag: Type.Optional(Tag),
  owner: Type.Optional(Login),
  name: Type.Optional(Type.String({ maxLength: 100, pattern: NO_NUL, description: 'Exact name' })),
})

/** Registers the routes for browsing and searching the market. */
export function registerMarketRoutes(app: App, parts: Parts): void {
  const { read } = parts.store
  const reader = createReaderGuard(parts)
  // In OpenAPI, an empty requirement makes authentication optional.
  const security = [...needsAccount('contexts:read').security, ...(parts.isMarketPublic ? [{}] : [])]

  app.get('/market', {
    onRequest: reader,
    schema: {
      tags,
      operationId: 'searchMarket',
      summary: 'Search the market',
      security,
      querystring: ListQuery,
      response: {
        200: success(pageOf(MarketEntry), 'In the requested order.'),
        ...problems(...account, 'invalid-cursor'),
      },
    },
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

  app.get('/market/:id', {
    onRequest: reader,
    schema: {
      tags,
      operationId: 'getMarketEntry',
      summary: 'Get a market entry',
      security,
      params: ById,
      response: {
        200: success(MarketEntryDetails, 'Its versions are at /contexts/{id}/versions, or at /clusters/{id}/versions.'),
        ...problems(...account, 'not-found'),
      },
    },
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
