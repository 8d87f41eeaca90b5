import { Type } from 'typebox'
import { Login } from '../../wire/accounts/accounts.ts'
import { NO_NUL, PageQuery, pageOf } from '../../wire/common.ts'
import {
  Category,
  ENTRY_KINDS,
  EntryId,
  MARKET_SORTS,
  MarketEntry,
  MarketEntryDetails,
  NewReport,
  Tag,
} from '../../wire/contexts/market.ts'
import type { Endpoints } from '../endpoint.ts'

const ById = Type.Object({ id: EntryId })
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

/** Contexts and cluster definitions that are published for everyone. */
export const MARKET_ENDPOINTS = {
  list: {
    id: 'searchMarket',
    route: 'GET /market',
    summary: 'Search the market',
    auth: 'marketReader',
    query: ListQuery,
    response: pageOf(MarketEntry),
  },
  get: {
    id: 'getMarketEntry',
    route: 'GET /market/:id',
    summary: 'Get a market entry',
    auth: 'marketReader',
    params: ById,
    response: MarketEntryDetails,
  },
  star: {
    id: 'starMarketEntry',
    route: 'PUT /market/:id/star',
    summary: 'Star an entry',
    auth: 'account',
    scopes: ['contexts:write'],
    params: ById,
  },
  unstar: {
    id: 'unstarMarketEntry',
    route: 'DELETE /market/:id/star',
    summary: 'Unstar an entry',
    auth: 'account',
    scopes: ['contexts:write'],
    params: ById,
  },
  report: {
    id: 'reportMarketEntry',
    route: 'PUT /market/:id/report',
    summary: 'Report an entry to the operators',
    auth: 'account',
    scopes: ['contexts:write'],
    params: ById,
    body: NewReport,
  },
} as const satisfies Endpoints
