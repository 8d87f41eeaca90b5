import type { Category, EntryIcon } from '@muster/protocol/wire/contexts/market.ts'

/** The tables of the market and of copies' origins. */
export interface MarketTables {
  context_origins: { context_id: string } & OriginColumns
  cluster_origins: { cluster_id: string } & OriginColumns
  market_entries: MarketEntriesTable
  market_versions: MarketVersionsTable
  market_terms: MarketTermsTable
  market_stars: MarketStarsTable
  market_reports: MarketReportsTable
  counted_accounts: CountedAccountsTable
}

interface OriginColumns {
  origin_id: string
  name: string
  version: number
}

interface MarketEntriesTable {
  /** The id of the context or cluster. */
  id: string
  owner_id: string
  name: string
  title: string
  category: Category
  icon: EntryIcon
  summary: string
  description: string
  /** A list, in JSON. */
  tags: string
  license: string
  size_bytes: number
  /** Latest version that was not withdrawn; 0 when there is none. */
  version: number
  published_at: number
  /** Why it should no longer be used. */
  deprecation: string | null
  successor_id: string | null
  official_at: number | null
  hidden_at: number | null
}

interface CountedAccountsTable {
  account_id: string
}

interface MarketStarsTable {
  entry_id: string
  account_id: string
}

interface MarketReportsTable {
  entry_id: string
  account_id: string
  reason: string
  reported_at: number
}

interface MarketVersionsTable {
  entry_id: string
  version: number
  published_at: number
  withdrawn_at: number | null
}

interface MarketTermsTable {
  term: string
  entry_id: string
  weight: number
}
