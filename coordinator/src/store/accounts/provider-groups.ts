import type { Db } from '../query.ts'

/** How long a provider group stays valid after the sign-in that asserted it. */
export const GROUP_PROOF_MS = 7 * 24 * 60 * 60 * 1000

/** Maximum rows per statement, because databases limit the number of parameters. */
const BATCH = 1000

/** A group of an identity provider, written `cern:atlas`. */
export interface ProviderGroup {
  /** Name of the provider in the configuration file. */
  readonly provider: string
  readonly name: string
}

/** Queries for each account's identity provider groups. */
export function createProviderGroupStore(db: Db) {
  return {
    /** Replaces an account's groups from one provider. */
    async replace(accountId: string, provider: string, names: readonly string[], now: number): Promise<void> {
      await db
        .deleteFrom('provider_groups')
        .where('account_id', '=', accountId)
        .where('provider', '=', provider)
        .execute()
      const rows = [...new Set(names)].map((name) => ({ account_id: accountId, provider, name, proven_at: now }))
      for (let start = 0; start < rows.length; start += BATCH) {
        await db
          .insertInto('provider_groups')
          .values(rows.slice(start, start + BATCH))
          .execute()
      }
    },
    /** Returns an account's groups asserted at or after `since`. Pass `now - GROUP_PROOF_MS` for the valid ones. */
    of: (accountId: string, since: number): Promise<readonly ProviderGroup[]> =>
      db
        .selectFrom('provider_groups')
        .select(['provider', 'name'])
        .where('account_id', '=', accountId)
        .where('proven_at', '>=', since)
        .orderBy('provider')
        .orderBy('name')
        .execute(),
    async deleteBefore(at: number): Promise<number> {
      const removed = await db.deleteFrom('provider_groups').where('proven_at', '<', at).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
  }
}
