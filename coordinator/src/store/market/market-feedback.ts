import type { Db, PageRequest } from '../query.ts'

/** A user's report about a market entry. */
export interface StoredReport {
  readonly entryId: string
  readonly login: string
  readonly reason: string
  readonly reportedAt: number
}

/** Queries for the stars, reports and moderation of market entries. */
export function createMarketFeedbackStore(db: Db) {
  return {
    /** Number of stars by entry; those without any are left out. */
    async stars(entryIds: readonly string[]): Promise<ReadonlyMap<string, number>> {
      if (entryIds.length === 0) return new Map()
      const rows = await db
        .selectFrom('market_stars')
        .select((eb) => ['entry_id as id', eb.fn.countAll<number>().as('count')])
        .where('entry_id', 'in', entryIds)
        .groupBy('entry_id')
        .execute()
      return new Map(rows.map(({ id, count }) => [id, Number(count)]))
    },
    async hasStarred(entryId: string, accountId: string): Promise<boolean> {
      const query = db.selectFrom('market_stars').select('entry_id').where('entry_id', '=', entryId)
      return (await query.where('account_id', '=', accountId).executeTakeFirst()) !== undefined
    },
    async setStar(entryId: string, accountId: string, isStarred: boolean): Promise<void> {
      const row = { entry_id: entryId, account_id: accountId }
      await (isStarred
        ? db
            .insertInto('market_stars')
            .values(row)
            .onConflict((conflict) => conflict.doNothing())
        : db.deleteFrom('market_stars').where('entry_id', '=', entryId).where('account_id', '=', accountId)
      ).execute()
    },
    /** Stores a report, replacing the account's earlier one. */
    async report(
      entryId: string,
      accountId: string,
      { reason, reportedAt }: Pick<StoredReport, 'reason' | 'reportedAt'>,
    ): Promise<void> {
      const changed = { reason, reported_at: reportedAt }
      await db
        .insertInto('market_reports')
        .values({ entry_id: entryId, account_id: accountId, ...changed })
        .onConflict((conflict) => conflict.columns(['entry_id', 'account_id']).doUpdateSet(changed))
        .execute()
    },
    /** Returns the reports, newest first. */
    async reports(entryIds: readonly string[]): Promise<readonly StoredReport[]> {
      if (entryIds.length === 0) return []
      return await db
        .selectFrom('market_reports')
        .innerJoin('accounts', 'accounts.id', 'market_reports.account_id')
        .select(['entry_id as entryId', 'login', 'reason', 'reported_at as reportedAt'])
        .where('entry_id', 'in', entryIds)
        .orderBy('reported_at', 'desc')
        .orderBy('login')
        .execute()
    },
    /** Ids of entries that were reported or hidden, in the order of their ids. */
    async flagged({ limit, after = '' }: PageRequest): Promise<readonly string[]> {
      const reported = db.selectFrom('market_reports').select('entry_id')
      const rows = await db
        .selectFrom('market_entries')
        .select('id')
        .where((eb) => eb.or([eb('hidden_at', 'is not', null), eb('id', 'in', reported)]))
        .where('id', '>', after)
        .orderBy('id')
        .limit(limit)
        .execute()
      return rows.map(({ id }) => id)
    },
    /** @param officialAt - null removes the official status */
    async setOfficial(entryId: string, officialAt: number | null): Promise<void> {
      await db.updateTable('market_entries').set({ official_at: officialAt }).where('id', '=', entryId).execute()
    },
    /** Hides an entry and closes its reports. @param hiddenAt - null unhides it */
    async hide(entryId: string, hiddenAt: number | null): Promise<void> {
      await db.updateTable('market_entries').set({ hidden_at: hiddenAt }).where('id', '=', entryId).execute()
      await db.deleteFrom('market_reports').where('entry_id', '=', entryId).execute()
    },
  }
}
