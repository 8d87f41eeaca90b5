import type { ModeratedEntry, Moderation } from '@muster/protocol/wire/market.ts'
import { notFound } from '../http/api-error.ts'
import type { AccountPrincipal } from '../http/principal.ts'
import type { Parts } from '../parts.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { wireTime } from '../wire-time.ts'
import { indexEntry } from './publish.ts'

/** Reports of one entry that operators see. */
const MOST_REPORTS = 20

/**
 * Hides an entry from all who do not use it, or marks it as official; its owner is told. Once it is
 * decided whether it is hidden, what was reported counts as looked at.
 *
 * @throws {ApiError} not-found
 */
export async function moderate(
  { clock }: Parts,
  tx: Transaction,
  by: AccountPrincipal,
  id: string,
  { isOfficial, isHidden }: Moderation,
): Promise<void> {
  const entry = await tx.market.find(id)
  if (entry === undefined) throw notFound()
  const at = clock.now()
  // Nobody stands for what is hidden.
  const official = isHidden === true ? false : isOfficial
  if (official !== undefined) await tx.marketOpinions.mark(id, official ? at : null)
  if (isHidden !== undefined) await tx.marketOpinions.hide(id, isHidden ? at : null)
  await indexEntry(tx, id)
  const data = { name: entry.name, version: entry.version, isPublished: !(isHidden ?? entry.isHidden) }
  const event = { type: 'market-changed', subject: id, actor: by.accountId, data } as const
  await tx.events.append({ accountId: entry.ownerId, at, ...event })
}

/** Entries with what was reported about them. */
export async function presentModerated(read: Repositories, ids: readonly string[]): Promise<ModeratedEntry[]> {
  const reports = await read.marketOpinions.reports(ids)
  return (await read.market.byIds(ids)).map(({ id, owner, name, summary, isOfficial, isHidden }) => ({
    ...{ id, owner, name, summary, isOfficial, isHidden },
    reports: reports
      .filter(({ entryId }) => entryId === id)
      .slice(0, MOST_REPORTS)
      .map(({ login, reason, reportedAt }) => ({ login, reason, reportedAt: wireTime(reportedAt) })),
  }))
}
