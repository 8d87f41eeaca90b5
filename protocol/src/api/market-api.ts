import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import type { DeprecationWish } from '../wire/entry-notices.ts'
import {
  ContextNotice,
  Counting,
  isCluster,
  MarketEntry,
  MarketEntryDetails,
  type Publication,
} from '../wire/market.ts'
import type { PageOptions } from './paging.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Which entries to list: all words of `query` begin words of name, summary, tags or owner. */
export interface MarketListOptions extends PageOptions {
  readonly query?: string
  readonly tag?: string
  readonly owner?: string
  /** Exactly this name. */
  readonly name?: string
}

/** Contexts that people have published for everybody. */
export interface MarketApi {
  /** The best matches first; without a query, what was published last. */
  list(options?: MarketListOptions): Promise<Page<MarketEntry>>
  get(id: string, options?: CallOptions): Promise<MarketEntryDetails>
  /** Publishes a version of an own context. @throws {ApiError} sealed-context */
  publish(id: string, publication: Publication, options?: CallOptions): Promise<MarketEntryDetails>
  /** Takes a version out; whoever runs it keeps it. */
  withdraw(id: string, version: number, options?: CallOptions): Promise<void>
  /** Says that a published context is outdated. @throws {ApiError} not-found, invalid-request */
  deprecate(id: string, wish: DeprecationWish, options?: CallOptions): Promise<void>
  endDeprecation(id: string, options?: CallOptions): Promise<void>
  /** What there is to say about contexts as definitions name them. */
  notices(contexts: readonly string[], options?: CallOptions): Promise<readonly ContextNotice[]>
  setStar(id: string, isStarred: boolean, options?: CallOptions): Promise<void>
  /** Whether the account's machines are counted. */
  isCounted(options?: CallOptions): Promise<boolean>
  setCounted(isCounted: boolean, options?: CallOptions): Promise<void>
  /** Tells the operators what is wrong. */
  report(id: string, reason: string, options?: CallOptions): Promise<void>
}

const PATH = `${API_BASE}/market`
const COUNTING = `${API_BASE}/account/counting`
const EntryPage = pageOf(MarketEntry)
const Notices = pageOf(ContextNotice)

/** Where a thing is changed by its owner. */
function thingPath(id: string): string {
  return `${API_BASE}/${isCluster({ id }) ? 'clusters' : 'contexts'}/${encodeURIComponent(id)}`
}

/** `MarketApi` over a requester. */
export function createMarketApi({ send, run }: Requester): MarketApi {
  const pathOf = (id: string, rest = '') => `${PATH}/${encodeURIComponent(id)}${rest}`
  const publicationOf = (id: string) => `${thingPath(id)}/publication`
  const deprecationOf = (id: string) => `${thingPath(id)}/deprecation`
  return {
    async list({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: PATH, query, answer: EntryPage })).value
    },
    async get(id, options) {
      return (await send({ ...options, method: 'GET', path: pathOf(id), answer: MarketEntryDetails })).value
    },
    async publish(id, body, options) {
      const path = publicationOf(id)
      return (await send({ ...options, method: 'PUT', path, body, answer: MarketEntryDetails })).value
    },
    withdraw: (id, version, options) =>
      run({ ...options, method: 'DELETE', path: publicationOf(id), query: { version } }),
    deprecate: (id, body, options) => run({ ...options, method: 'PUT', path: deprecationOf(id), body }),
    async notices(contexts, options) {
      const path = `${PATH}/notices`
      return (await send({ ...options, method: 'POST', path, body: { contexts }, answer: Notices })).value.items
    },
    setStar: (id, isStarred, options) =>
      run({ ...options, method: isStarred ? 'PUT' : 'DELETE', path: pathOf(id, '/star') }),
    async isCounted(options) {
      return (await send({ ...options, method: 'GET', path: COUNTING, answer: Counting })).value.isCounted
    },
    setCounted: (isCounted, options) => run({ ...options, method: 'PUT', path: COUNTING, body: { isCounted } }),
    report: (id, reason, options) => run({ ...options, method: 'PUT', path: pathOf(id, '/report'), body: { reason } }),
    endDeprecation: (id, options) => run({ ...options, method: 'DELETE', path: deprecationOf(id) }),
  }
}
