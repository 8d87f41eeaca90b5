import { sql } from 'kysely'
import type { Db, PageRequest } from '../query.ts'
import type { EntryFilter } from './market.ts'

/** A search term of an entry, with its relevance weight. */
export interface MarketTerm {
  readonly term: string
  readonly weight: number
}

/** A term that an entry must match, exactly or as a prefix. */
export interface SearchTerm {
  readonly term: string
  readonly isPrefix: boolean
}

/** A matching entry. Its score is the sum of the matched terms' weights. */
export interface Match {
  readonly id: string
  readonly score: number
}

/** The market's search index. It uses plain string comparisons, so it works the same way in both databases. */
export interface MarketTermStore {
  /** Replaces an entry's terms. */
  set(entryId: string, terms: readonly MarketTerm[]): Promise<void>
  /** Returns the entries that match all terms, best first. `after` is `SCORE/ID`. At least one term is required. */
  search(requested: readonly SearchTerm[], page: PageRequest, among?: EntryFilter): Promise<readonly Match[]>
}

/** Sorts after every character, as the upper bound of a prefix range. */
const LAST = '\u{10ffff}'

/** Entries of one owner, or with one name. */
function idsOf(db: Db, { owner, name }: EntryFilter) {
  const all = db
    .selectFrom('market_entries')
    .innerJoin('accounts', 'accounts.id', 'market_entries.owner_id')
    .select('market_entries.id')
  const owned = owner === undefined ? all : all.where('login', '=', owner)
  return name === undefined ? owned : owned.where('name', '=', name)
}

/** Creates the queries for the search index. */
export function createMarketTermStore(db: Db): MarketTermStore {
  return {
    async set(entryId, terms) {
      await db.deleteFrom('market_terms').where('entry_id', '=', entryId).execute()
      if (terms.length === 0) return
      const rows = terms.map((term) => ({ ...term, entry_id: entryId }))
      await db.insertInto('market_terms').values(rows).execute()
    },
    async search(requested, { limit, after }, among = {}) {
      const matches = requested.map(({ term, isPrefix }) =>
        isPrefix
          ? sql`select entry_id, max(weight) as weight from market_terms
              where term >= ${term} and term < ${term + LAST} group by entry_id`
          : sql`select entry_id, weight from market_terms where term = ${term}`,
      )
      const [score = '', id = ''] = after?.split('/') ?? []
      const sum = sql`sum(weight)`
      const index =
        after === undefined
          ? sql``
          : sql`and (${sum} < ${Number(score)} or (${sum} = ${Number(score)} and entry_id < ${id}))`
      const { rows } = await sql<{ id: string; score: number | string }>`
        select entry_id as id, ${sum} as score
        from (${sql.join(matches, sql` union all `)}) as matches
        ${Object.keys(among).length === 0 ? sql`` : sql`where entry_id in (${idsOf(db, among)})`}
        group by entry_id
        having count(*) = ${requested.length} ${index}
        order by score desc, entry_id desc
        limit ${limit}`.execute(db)
      return rows.map((row) => ({ id: row.id, score: Number(row.score) }))
    },
  }
}
