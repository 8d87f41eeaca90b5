import { type Static, Type } from 'typebox'
import { Login } from '../accounts/accounts.ts'
import { DisplayName, idSchema, Timestamp } from '../common.ts'
import { VersionNumber } from './contexts.ts'

/** The id of a publishable resource: a context or a cluster definition. */
export const EntryId = Type.Union([idSchema('ctx'), idSchema('clu')])

/** A keyword for searching and filtering entries, such as `atlas` or `batch`. */
export const Tag = Type.String({
  pattern: '^[a-z0-9][a-z0-9-]{0,29}$',
  description: '1 to 30 lower-case letters, digits and dashes, starting with a letter or digit',
})

/** Maximum number of tags per entry. */
export const MAX_TAGS = 10

/** What an entry is for. Each entry has one category. */
export const Category = Type.Enum(['batch', 'notebooks', 'desktops', 'software', 'servers', 'teaching', 'other'])
export type Category = Static<typeof Category>

/** An icon that ships with the pages. Images are not accepted, because a publisher could track readers with them. */
export const EntryIcon = Type.Enum([
  'atom',
  'school',
  'chart',
  'cluster',
  'container',
  'cpu',
  'database',
  'desktop',
  'dna',
  'flask',
  'key',
  'notebook',
  'package',
  'queue',
  'server',
  'telescope',
  'terminal',
  'users',
])
export type EntryIcon = Static<typeof EntryIcon>

/** The kinds of entries. */
export const ENTRY_KINDS = ['cluster', 'context'] as const
export type EntryKind = (typeof ENTRY_KINDS)[number]

/**
 * Sort orders. Without a query, `relevance` lists official clusters, then official
 * contexts, then the rest, newest first.
 */
export const MARKET_SORTS = ['relevance', 'stars', 'newest', 'title'] as const
export type MarketSort = (typeof MARKET_SORTS)[number]

const Title = Type.String({
  minLength: 1,
  maxLength: 100,
  pattern: '^[^\\u0000-\\u001f\\u007f]+$',
  description: 'a single line of 1 to 100 characters',
})

/** How an entry appears on its card. */
const Appearance = Type.Object({
  title: Title,
  category: Category,
  icon: EntryIcon,
})
export type Appearance = Static<typeof Appearance>

/** The appearance of an entry whose publisher has chosen none. */
export function defaultAppearance(entry: Pick<MarketEntry, 'id' | 'name'>): Appearance {
  return { title: entry.name, category: 'other', icon: isCluster(entry) ? 'cluster' : 'package' }
}

const ENTRY_TEXTS = {
  /** A one-sentence summary. */
  summary: Type.String({
    minLength: 1,
    maxLength: 200,
    pattern: '^[^\\u0000-\\u001f\\u007f]+$',
    description: 'a single line of 1 to 200 characters',
  }),
  tags: Type.Array(Tag, { maxItems: MAX_TAGS }),
  /** An SPDX identifier such as `Apache-2.0`, or free text. */
  license: Type.String({
    minLength: 1,
    maxLength: 60,
    pattern: '^[^\\u0000-\\u001f\\u007f]+$',
    description: 'a single line of 1 to 60 characters',
  }),
}

/** Markdown. The pages render it without raw HTML or external resources. */
const Description = Type.String({ maxLength: 30_000 })

/**
 * `PUT /contexts/{id}/publication`, `PUT /clusters/{id}/publication`: publishes a version in the market with this
 * listing. An absent title, category or icon is unchanged.
 */
export const Publication = Type.Object({
  version: VersionNumber,
  title: Type.Optional(Title),
  category: Type.Optional(Category),
  icon: Type.Optional(EntryIcon),
  ...ENTRY_TEXTS,
  description: Description,
  /**
   * Confirms that the whole version may be public. Otherwise a version with passwords, keys or private addresses is
   * rejected.
   */
  isAllPublic: Type.Optional(Type.Boolean()),
})
export type Publication = Static<typeof Publication>

/** A context or cluster definition in the market, at its latest published version. */
export const MarketEntry = Type.Object({
  /**
   * The id of the context or cluster. Anyone who can see the entry can read and use its published versions as if they
   * were shared.
   */
  id: EntryId,
  owner: Login,
  name: DisplayName,
  ...Appearance.properties,
  ...ENTRY_TEXTS,
  version: VersionNumber,
  /** When this version was published. */
  publishedAt: Timestamp,
  /** True if this coordinator's operators endorse the entry. */
  isOfficial: Type.Boolean(),
  /** Number of users who have starred it. */
  stars: Type.Integer({ minimum: 0 }),
})
export type MarketEntry = Static<typeof MarketEntry>

/** `GET /market/{id}`: an entry with its description. Its versions are those of the context. */
export const MarketEntryDetails = Type.Object({
  ...MarketEntry.properties,
  /** All published versions, newest first. */
  versions: Type.Array(VersionNumber),
  description: Description,
  /** Whether this account has starred it. */
  isStarred: Type.Boolean(),
})
export type MarketEntryDetails = Static<typeof MarketEntryDetails>

/** `PUT /market/{id}/report` (204): reports an entry to the operators, replacing this account's earlier report. */
export const NewReport = Type.Object({ reason: Type.String({ minLength: 1, maxLength: 500 }) })

const DECISIONS = {
  isOfficial: Type.Boolean(),
  /** A hidden entry cannot be found, but existing users keep it. */
  isHidden: Type.Boolean(),
}

/** `PUT /administration/market/{id}` (204): an operator's moderation decision. Absent fields are unchanged. */
export const Moderation = Type.Partial(Type.Object(DECISIONS))
export type Moderation = Static<typeof Moderation>

/** `GET /administration/market`: an entry that was reported or hidden. */
export const ModeratedEntry = Type.Object({
  id: EntryId,
  owner: Login,
  name: DisplayName,
  summary: Type.String(),
  ...DECISIONS,
  reports: Type.Array(Type.Object({ login: Login, reason: Type.String(), reportedAt: Timestamp })),
})
export type ModeratedEntry = Static<typeof ModeratedEntry>

/** Whether an entry is a cluster definition rather than a context. */
export function isCluster({ id }: Pick<MarketEntry, 'id'>): boolean {
  return id.startsWith('clu_')
}
