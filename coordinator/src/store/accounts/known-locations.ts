import type { Db } from '../query.ts'

/** Locations remembered per account. The least recently used is dropped. */
const MAX_LOCATIONS = 30

/** Queries for the locations where each account has signed in before: networks, hosts, and browsers by token hash. */
export function createKnownLocationStore(db: Db) {
  return {
    async note(accountId: string, locations: readonly string[], at: number): Promise<void> {
      for (const location of locations) {
        await db
          .insertInto('known_locations')
          .values({ account_id: accountId, location, seen_at: at })
          .onConflict((conflict) => conflict.columns(['account_id', 'location']).doUpdateSet({ seen_at: at }))
          .execute()
      }
      const kept = db
        .selectFrom('known_locations')
        .select('location')
        .where('account_id', '=', accountId)
        .orderBy('seen_at', 'desc')
        .orderBy('location')
        .limit(MAX_LOCATIONS)
      await db
        .deleteFrom('known_locations')
        .where('account_id', '=', accountId)
        .where('location', 'not in', kept)
        .execute()
    },
    /** Returns those of the locations that are known for the account. */
    async among(accountId: string, locations: readonly string[]): Promise<readonly string[]> {
      const rows = await db
        .selectFrom('known_locations')
        .select('location')
        .where('account_id', '=', accountId)
        .where('location', 'in', [...locations])
        .execute()
      return rows.map((row) => row.location)
    },
    async removeOfAccount(accountId: string): Promise<void> {
      await db.deleteFrom('known_locations').where('account_id', '=', accountId).execute()
    },
    async deleteBefore(at: number): Promise<number> {
      const removed = await db.deleteFrom('known_locations').where('seen_at', '<', at).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
  }
}
