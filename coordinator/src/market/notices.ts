import type { EntryNotice } from '@muster/protocol/wire/contexts/entry-notices.ts'
import type { Repositories } from '../store/repositories.ts'
import { readDeprecations } from './deprecate.ts'

/** One account's use of a version that may be in the market. */
export interface Use {
  readonly id: string
  /** Undefined if the version is unknown. */
  readonly version: number | undefined
  readonly accountId: string
}

/** Returns the deprecation or withdrawal notice for a use, if any. */
export type NoticeFor = (use: Use) => EntryNotice | undefined

/** Loads the notices for these entry ids. */
export async function readNotices(read: Pick<Repositories, 'market'>, ids: readonly string[]): Promise<NoticeFor> {
  const entries = await read.market.byIds([...new Set(ids)])
  if (entries.length === 0) return () => undefined
  const deprecations = await readDeprecations(read, entries)
  const withdrawn = await read.market.withdrawn(entries.map(({ id }) => id))
  return ({ id, version, accountId }) => {
    const entry = entries.find((one) => one.id === id)
    if (entry === undefined) return undefined
    const deprecation = deprecations.get(id)
    // The owner who withdrew a version needs no notice.
    const isWithdrawn = entry.ownerId !== accountId && withdrawn.some((one) => one.id === id && one.version === version)
    if (deprecation === undefined && !isWithdrawn) return undefined
    return {
      ...(deprecation === undefined ? {} : { deprecation }),
      ...(isWithdrawn ? { isWithdrawn } : {}),
    }
  }
}
