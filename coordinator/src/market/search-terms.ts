import type { MarketTerm, SearchTerm } from '../store/market/market-terms.ts'

/** Longer terms are truncated, because no one types them in full. */
const MAX_TERM_CHARS = 40
/** Maximum terms used from a query. */
const MAX_QUERY_TERMS = 8
/**
 * Prefix lengths that are indexed as their own terms, because scanning all terms with such a short prefix would be
 * slow.
 */
const SHORT_PREFIXES = [2, 3]
/** Relevance weights by field. The owner is indexed because entries are shown as `OWNER/NAME`. */
const WEIGHTS = { name: 4, title: 4, tag: 2, summary: 1, owner: 1 } as const
/** Names for the same thing. An entry that mentions one is found by all. */
const SYNONYMS = [
  ['cvmfs', 'cernvm-fs'],
  ['condor', 'htcondor'],
  ['apptainer', 'singularity'],
]

/** Appends the synonyms of the names in a text. */
function withSynonyms(text: string): string {
  const mentioned = SYNONYMS.filter((names) => names.some((name) => text.toLowerCase().includes(name)))
  return [text, ...mentioned.flat()].join(' ')
}

/** Splits text into lowercase terms without accents. Anything but letters and digits is a separator. */
function tokenize(text: string): readonly string[] {
  const plain = text
    .normalize('NFKD')
    .replace(/\p{M}+/gu, '')
    .toLowerCase()
  return Array.from(plain.matchAll(/[\p{L}\p{N}]+/gu), ([term]) => [...term].slice(0, MAX_TERM_CHARS).join(''))
}

/** Returns an entry's search terms, each with its highest weight. */
export function termsOf(entry: {
  readonly owner: string
  readonly name: string
  readonly title: string
  readonly summary: string
  readonly tags: readonly string[]
}): readonly MarketTerm[] {
  const weights = new Map<string, number>()
  const add = (term: string, weight: number) => weights.set(term, Math.max(weight, weights.get(term) ?? 0))
  const texts = [
    [entry.name, WEIGHTS.name],
    [entry.title, WEIGHTS.title],
    [entry.tags.join(' '), WEIGHTS.tag],
    [entry.summary, WEIGHTS.summary],
    [entry.owner, WEIGHTS.owner],
  ] as const
  for (const [text, weight] of texts) {
    for (const term of tokenize(withSynonyms(text))) {
      add(term, weight)
      const characters = [...term]
      for (const length of SHORT_PREFIXES) {
        if (characters.length >= length) add(beginning(characters.slice(0, length).join('')), weight)
      }
    }
  }
  for (const tag of entry.tags) add(tagTerm(tag), 0)
  return [...weights].map(([term, weight]) => ({ term, weight }))
}

/** Returns the terms that an entry must match for a query. Each is matched as a prefix, except single letters. */
export function searchTerms(query: string, tag: string | undefined): readonly SearchTerm[] {
  const terms = [...new Set(tokenize(query))].slice(0, MAX_QUERY_TERMS)
  const requested = terms.map((term) => {
    const { length } = [...term]
    if (length === 1) return { term, isPrefix: false }
    return SHORT_PREFIXES.includes(length) ? { term: beginning(term), isPrefix: false } : { term, isPrefix: true }
  })
  return tag === undefined ? requested : [...requested, { term: tagTerm(tag), isPrefix: false }]
}

function beginning(letters: string): string {
  return `${letters}*`
}

function tagTerm(tag: string): string {
  return `#${tag}`
}
