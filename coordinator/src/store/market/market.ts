import type { Appearance } from '@muster/protocol/wire/contexts/market.ts'
import { prepareQuery } from '../database/prepared-query.ts'
import type { Db } from '../query.ts'

/** A context or cluster definition in the market, without its description. */
export interface StoredEntry extends Appearance {
  /** The id of the context or cluster. */
  readonly id: string
  readonly ownerId: string
  /** Sign-in name of its owner. */
  readonly owner: string
  readonly name: string
  readonly summary: string
  readonly tags: readonly string[]
  readonly license: string
  /** Latest version that was not withdrawn; 0 when all were. */
  readonly version: number
  /** When it was published. */
  readonly publishedAt: number
  /** Operators have endorsed it. */
  readonly isOfficial: boolean
  /** Operators have hidden it. */
  readonly isHidden: boolean
}

/** The listing that the owner wrote. */
export interface EntryTexts
  extends Appearance,
    Pick<StoredEntry, 'id' | 'ownerId' | 'name' | 'summary' | 'tags' | 'license'> {
  readonly description: string
  readonly sizeBytes: number
}

/** A version in the market. */
export interface PublishedVersion {
  readonly version: number
  readonly publishedAt: number
  readonly isWithdrawn: boolean
}

/** Whether an entry is publicly listed: it has a published version and is not hidden. */
export function isListed({ version, isHidden }: Pick<StoredEntry, 'version' | 'isHidden'>): boolean {
  return version > 0 && !isHidden
}

/** Queries for market entries. */
export function createMarketStore(db: Db) {
  const from = () =>
    db
      .selectFrom('market_entries')
      .innerJoin('accounts', 'accounts.id', 'market_entries.owner_id')
      .select(['market_entries.id', 'owner_id as ownerId', 'login as owner', 'name', 'summary', 'tags', 'license'])
      .select(['version', 'published_at as publishedAt'])
      .select(['title', 'category', 'icon', 'official_at as officialAt', 'hidden_at as hiddenAt'])

  const byIds = prepareQuery(db, (ids: readonly string[]) => from().where('market_entries.id', 'in', ids))

  /** Makes the latest version that was not withdrawn the one that is shown. */
  async function showLatest(id: string): Promise<void> {
    const latest = (await versions(id)).find(({ isWithdrawn }) => !isWithdrawn)
    const shown = latest === undefined ? { version: 0 } : { version: latest.version, published_at: latest.publishedAt }
    await db.updateTable('market_entries').set(shown).where('id', '=', id).execute()
  }

  async function versions(id: string): Promise<readonly PublishedVersion[]> {
    const columns = ['version', 'published_at as publishedAt', 'withdrawn_at as withdrawnAt'] as const
    const rows = await db
      .selectFrom('market_versions')
      .select(columns)
      .where('entry_id', '=', id)
      .orderBy('version', 'desc')
      .execute()
    return rows.map(({ withdrawnAt, ...row }) => ({ ...row, isWithdrawn: withdrawnAt !== null }))
  }

  return {
    /** Newest first, with those that were withdrawn. */
    versions,
    /** Finds an entry even if all its versions were withdrawn, because existing users keep them. */
    async find(id: string): Promise<StoredEntry | undefined> {
      const row = await from().where('market_entries.id', '=', id).executeTakeFirst()
      return row === undefined ? undefined : fromRow(row)
    },
    async description(id: string): Promise<string> {
      const query = db.selectFrom('market_entries').select('description').where('id', '=', id)
      return (await query.executeTakeFirst())?.description ?? ''
    },
    /** Returns entries in the order of `ids`. Missing ones are omitted. */
    async byIds(ids: readonly string[]): Promise<readonly StoredEntry[]> {
      if (ids.length === 0) return []
      const found = new Map((await byIds(ids)).map(fromRow).map((row) => [row.id, row]))
      return ids.flatMap((id) => found.get(id) ?? [])
    },
    /** Entries with these names, also withdrawn and hidden ones. */
    async named(names: readonly Pick<StoredEntry, 'owner' | 'name'>[]): Promise<readonly StoredEntry[]> {
      if (names.length === 0) return []
      const query = from().where((eb) =>
        eb.or(names.map(({ owner, name }) => eb.and([eb('login', '=', owner), eb('name', '=', name)]))),
      )
      return (await query.execute()).map(fromRow)
    },
    /** Publishes a version and replaces the listing. */
    async publish(
      { id, ownerId, tags, sizeBytes, ...texts }: EntryTexts,
      version: number,
      publishedAt: number,
    ): Promise<void> {
      const changed = { ...texts, owner_id: ownerId, tags: JSON.stringify(tags), size_bytes: sizeBytes }
      await db
        .insertInto('market_entries')
        .values({ id, ...changed, version, published_at: publishedAt })
        .onConflict((conflict) => conflict.column('id').doUpdateSet(changed))
        .execute()
      await db
        .insertInto('market_versions')
        .values({ entry_id: id, version, published_at: publishedAt, withdrawn_at: null })
        .onConflict((conflict) => conflict.columns(['entry_id', 'version']).doUpdateSet({ withdrawn_at: null }))
        .execute()
      await showLatest(id)
    },
    /** @returns false if the version was not published */
    async withdraw(id: string, version: number, withdrawnAt: number): Promise<boolean> {
      const result = await db
        .updateTable('market_versions')
        .set({ withdrawn_at: withdrawnAt })
        .where('entry_id', '=', id)
        .where('version', '=', version)
        .where('withdrawn_at', 'is', null)
        .executeTakeFirst()
      await showLatest(id)
      return result.numUpdatedRows > 0n
    },
    /** Deletes the entry and all related rows, when its resource is deleted. */
    async remove(id: string): Promise<void> {
      await db.deleteFrom('market_entries').where('id', '=', id).execute()
    },
  }
}

interface EntryRow extends Omit<StoredEntry, 'tags' | 'isOfficial' | 'isHidden'> {
  readonly tags: string
  readonly officialAt: number | null
  readonly hiddenAt: number | null
}

function fromRow({ tags, officialAt, hiddenAt, ...row }: EntryRow): StoredEntry {
  return { ...row, tags: JSON.parse(tags), isOfficial: officialAt !== null, isHidden: hiddenAt !== null }
}
