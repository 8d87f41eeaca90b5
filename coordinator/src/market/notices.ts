import type { EntryNotice } from '@muster/protocol/wire/entry-notices.ts'
import type { Repositories } from '../store/repositories.ts'
import { readDeprecations } from './deprecate.ts'

/** A version of something that may be in the market, and who uses it. */
export interface Use {
  readonly id: string
  /** Undefined: nobody knows which. */
  readonly version: number | undefined
  readonly accountId: string
}

/** What somebody should know about a version that he uses; undefined when there is nothing. */
export type NoticeFor = (use: Use) => EntryNotice | undefined

/** Reads what is to be told to those who use the things with these ids. */
export async function readNotices(read: Pick<Repositories, 'market'>, ids: readonly string[]): Promise<NoticeFor> {
  const entries = await read.market.byIds([...new Set(ids)])
  if (entries.length === 0) return () => undefined
  const deprecations = await readDeprecations(read, entries)
  const withdrawn = await read.market.withdrawn(entries.map(({ id }) => id))
  return ({ id, version, accountId }) => {
    const entry = entries.find((one) => one.id === id)
    if (entry === undefined) return undefined
    const deprecation = deprecations.get(id)
    // Whoever withdraws a version knows why, and may go on with it.
    const isWithdrawn = entry.ownerId !== accountId && withdrawn.some((one) => one.id === id && one.version === version)
    if (deprecation === undefined && !isWithdrawn) return undefined
    return {
      ...(deprecation === undefined ? {} : { deprecation }),
      ...(isWithdrawn ? { isWithdrawn } : {}),
    }
  }
}
