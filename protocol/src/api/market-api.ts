import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import {
  type Category,
  type EntryKind,
  isCluster,
  MarketEntry,
  MarketEntryDetails,
  type MarketSort,
  type Publication,
} from '../wire/contexts/market.ts'
import type { PageOptions } from './paging.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Filters for listing entries. Each term in `query` must be a prefix of a word in the listing. */
export interface MarketListOptions extends PageOptions {
  readonly query?: string
  readonly kind?: EntryKind
  readonly category?: Category
  /** @default 'relevance' */
  readonly sort?: MarketSort
  readonly tag?: string
  readonly owner?: string
  /** Exactly this name. */
  readonly name?: string
}

/** The market: contexts and cluster definitions published for everyone. */
export interface MarketApi {
  /** Lists entries. If the market is public, this and `get` work without signing in. */
  list(options?: MarketListOptions): Promise<Page<MarketEntry>>
  get(id: string, options?: CallOptions): Promise<MarketEntryDetails>
  /** Publishes a version of one of the account's contexts or clusters. @throws {ApiError} sealed-context */
  publish(id: string, publication: Publication, options?: CallOptions): Promise<MarketEntryDetails>
  /** Withdraws a version. Existing users keep it. */
  withdraw(id: string, version: number, options?: CallOptions): Promise<void>
  setStar(id: string, isStarred: boolean, options?: CallOptions): Promise<void>
  /** Reports an entry to the operators. */
  report(id: string, reason: string, options?: CallOptions): Promise<void>
}

const PATH = `${API_BASE}/market`
const EntryPage = pageOf(MarketEntry)

/** The API path of the context or cluster behind an entry. */
function resourcePath(id: string): string {
  return `${API_BASE}/${isCluster({ id }) ? 'clusters' : 'contexts'}/${encodeURIComponent(id)}`
}

/** `MarketApi` over a requester. */
export function createMarketApi({ send, run }: Requester): MarketApi {
  const pathOf = (id: string, rest = '') => `${PATH}/${encodeURIComponent(id)}${rest}`
  const publicationOf = (id: string) => `${resourcePath(id)}/publication`
  return {
    async list({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: PATH, query, response: EntryPage })).value
    },
    async get(id, options) {
      return (await send({ ...options, method: 'GET', path: pathOf(id), response: MarketEntryDetails })).value
    },
    async publish(id, body, options) {
      const path = publicationOf(id)
      return (await send({ ...options, method: 'PUT', path, body, response: MarketEntryDetails })).value
    },
    withdraw: (id, version, options) =>
      run({ ...options, method: 'DELETE', path: publicationOf(id), query: { version } }),
    setStar: (id, isStarred, options) =>
      run({ ...options, method: isStarred ? 'PUT' : 'DELETE', path: pathOf(id, '/star') }),
    report: (id, reason, options) => run({ ...options, method: 'PUT', path: pathOf(id, '/report'), body: { reason } }),
  }
}
