import type { MarketEntry } from '@muster/protocol/wire/contexts/market.ts'
import type { StoredEntry } from '../store/market/market.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'

/** Converts market entries to their public view. */
export async function presentEntries(read: Repositories, entries: readonly StoredEntry[]): Promise<MarketEntry[]> {
  const stars = await read.marketFeedback.stars(entries.map(({ id }) => id))
  return entries.map(
    ({ id, owner, name, title, category, icon, summary, tags, license, version, publishedAt, isOfficial }) => {
      return {
        id,
        owner,
        name,
        title,
        category,
        icon,
        summary,
        tags: [...tags],
        license,
        version,
        publishedAt: wireTime(publishedAt),
        isOfficial,
        stars: stars.get(id) ?? 0,
      }
    },
  )
}
