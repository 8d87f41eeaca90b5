import { type Static, Type } from 'typebox'
import { Login } from './accounts.ts'
import { DisplayName, Timestamp } from './common.ts'
import { VersionNumber } from './contexts.ts'
import { Deprecation, EntryId, EntryNotice } from './entry-notices.ts'

/** A word by which entries are found and narrowed, such as `atlas` or `batch`. */
export const Tag = Type.String({
  pattern: '^[a-z0-9][a-z0-9-]{0,29}$',
  description: '1 to 30 lower-case letters, digits and dashes, starting with a letter or digit',
})

/** Most tags of one entry. */
export const MAX_TAGS = 10

const ENTRY_TEXTS = {
  /** What it is for, in one sentence. */
  summary: Type.String({
    minLength: 1,
    maxLength: 200,
    pattern: '^[^\\u0000-\\u001f\\u007f]+$',
    description: '1 to 200 characters in one line',
  }),
  tags: Type.Array(Tag, { maxItems: MAX_TAGS }),
  /** An SPDX identifier such as `Apache-2.0`, or other words. */
  license: Type.String({
    minLength: 1,
    maxLength: 60,
    pattern: '^[^\\u0000-\\u001f\\u007f]+$',
    description: '1 to 60 characters in one line',
  }),
}

/** Markdown; the pages show it without HTML, and load nothing from elsewhere. */
const Description = Type.String({ maxLength: 30_000 })

/** `PUT /contexts/{id}/publication`, `PUT /clusters/{id}/publication`: puts a version into the market, with these words about it. */
export const Publication = Type.Object({
  version: VersionNumber,
  ...ENTRY_TEXTS,
  description: Description,
  /** Everybody may know all that is in this version. Else one with passwords, keys or private addresses is refused. */
  isAllPublic: Type.Optional(Type.Boolean()),
})
export type Publication = Static<typeof Publication>

/** A context, or the definition of a cluster, in the market, by its latest published version. */
export const MarketEntry = Type.Object({
  /** That of the context or cluster: whoever may see the entry may read and use its published versions like those of a shared context. */
  id: EntryId,
  owner: Login,
  name: DisplayName,
  ...ENTRY_TEXTS,
  version: VersionNumber,
  /** When this version was published. */
  publishedAt: Timestamp,
  deprecation: Type.Optional(Deprecation),
  /** Operators of this coordinator stand for it. */
  isOfficial: Type.Boolean(),
  /** How many people say that it is good. */
  stars: Type.Integer({ minimum: 0 }),
})
export type MarketEntry = Static<typeof MarketEntry>

/** Fewer people are not told apart from those whom one knows. */
export const LEAST_COUNTED = 5

/** `GET` and `PUT /account/counting`: whether the machines of the account count among those that use a published context. */
export const Counting = Type.Object({ isCounted: Type.Boolean() })

/** `GET /market/{id}`: an entry with its description. Its versions are those of the context. */
export const MarketEntryDetails = Type.Object({
  ...MarketEntry.properties,
  /** All that are published, the newest first. */
  versions: Type.Array(VersionNumber),
  description: Description,
  /** The account is one of those people. */
  isStarred: Type.Boolean(),
  /** Left out when fewer people than `LEAST_COUNTED` run it, of those who let themselves be counted. */
  usage: Type.Optional(
    Type.Object({
      people: Type.Integer(),
      machines: Type.Integer(),
      /** Machines on which the last apply has failed. */
      failed: Type.Integer(),
    }),
  ),
})
export type MarketEntryDetails = Static<typeof MarketEntryDetails>

/** `POST /market/notices`: asks about contexts as the definition of a cluster names them. */
export const NoticeQuestion = Type.Object({ contexts: Type.Array(Type.String({ maxLength: 160 }), { maxItems: 64 }) })

/** One line of the answer; what there is nothing to say about is left out. */
export const ContextNotice = Type.Object({ context: Type.String(), ...EntryNotice.properties })
export type ContextNotice = Static<typeof ContextNotice>

/** `PUT /market/{id}/report` (204): tells the operators; takes the place of an earlier report of the account. */
export const NewReport = Type.Object({ reason: Type.String({ minLength: 1, maxLength: 500 }) })

const DECISIONS = {
  isOfficial: Type.Boolean(),
  /** Nobody finds it; whoever uses it keeps it. */
  isHidden: Type.Boolean(),
}

/** `PUT /administration/market/{id}` (204): what operators decide. What is left out stays as it is. */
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

/** Whether an entry is the definition of a cluster, and no context. */
export function isCluster({ id }: Pick<MarketEntry, 'id'>): boolean {
  return id.startsWith('clu_')
}
