import type { Category, EntryIcon } from '@muster/protocol/wire/contexts/market.ts'

/** The tables of the market. */
export interface MarketTables {
  market_entries: MarketEntriesTable
  market_versions: MarketVersionsTable
  market_terms: MarketTermsTable
  market_stars: MarketStarsTable
  market_reports: MarketReportsTable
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
  official_at: number | null
  hidden_at: number | null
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
