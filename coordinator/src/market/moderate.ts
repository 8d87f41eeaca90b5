import type { ModeratedEntry, Moderation } from '@muster/protocol/wire/contexts/market.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { notFound } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { wireTime } from '../wire-time.ts'
import { indexEntry } from './publish.ts'

/** Maximum reports shown to operators per entry. */
const MAX_REPORTS = 20

/**
 * Hides an entry from everyone who does not use it, or marks it as official, and notifies its owner. Hiding or unhiding
 * closes the entry's reports.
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
  // A hidden entry cannot be official.
  const official = isHidden === true ? false : isOfficial
  if (official !== undefined) await tx.marketFeedback.setOfficial(id, official ? at : null)
  if (isHidden !== undefined) await tx.marketFeedback.hide(id, isHidden ? at : null)
  await indexEntry(tx, id)
  const data = { name: entry.name, version: entry.version, isPublished: !(isHidden ?? entry.isHidden) }
  const event = { type: 'market-changed', subject: id, actor: by.accountId, data } as const
  await tx.events.append({ accountId: entry.ownerId, at, ...event })
}

/** Returns entries with their reports. */
export async function presentModerated(read: Repositories, ids: readonly string[]): Promise<ModeratedEntry[]> {
  const reports = await read.marketFeedback.reports(ids)
  return (await read.market.byIds(ids)).map(({ id, owner, name, summary, isOfficial, isHidden }) => ({
    ...{ id, owner, name, summary, isOfficial, isHidden },
    reports: reports
      .filter(({ entryId }) => entryId === id)
      .slice(0, MAX_REPORTS)
      .map(({ login, reason, reportedAt }) => ({ login, reason, reportedAt: wireTime(reportedAt) })),
  }))
}
