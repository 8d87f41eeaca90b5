import {
  Category,
  ENTRY_KINDS,
  type EntryKind,
  MARKET_SORTS,
  type MarketSort,
} from '@muster/protocol/wire/contexts/market.ts'

/** Query parameters of the market page. */
export interface MarketSearch {
  readonly query?: string | undefined
  readonly tag?: string | undefined
  readonly kind?: EntryKind | undefined
  readonly category?: Category | undefined
  readonly sort?: MarketSort | undefined
}

/** Parses the market page's query parameters, dropping unknown values. */
export function decodeMarketSearch({
  query,
  tag,
  kind,
  category,
  sort,
}: Partial<Record<keyof MarketSearch, unknown>>): MarketSearch {
  return {
    // The router parses numeric parameters as numbers.
    query: query === undefined || query === '' ? undefined : String(query),
    tag: typeof tag === 'string' ? tag : undefined,
    kind: ENTRY_KINDS.find((one) => one === kind),
    category: Category.enum.find((one) => one === category),
    sort: MARKET_SORTS.find((one) => one === sort),
  }
}
