import type { Db } from '../query.ts'

/** Queries for rate-limited attempts. A bucket's name identifies the client and the action. */
export function createTryStore(db: Db) {
  return {
    /** Serializes transactions that count and add attempts, so that concurrent attempts cannot exceed a limit. */
    async lock(): Promise<void> {
      await db
        .updateTable('counters')
        .set((eb) => ({ value: eb('value', '+', 1) }))
        .where('name', '=', 'tries')
        .execute()
    },
    async add(bucket: string, id: string, at: number): Promise<void> {
      await db.insertInto('tries').values({ bucket, id, at }).execute()
    },
    /**
     * Returns the times of the latest `limit` attempts after `from` and until `to` (epoch ms), oldest first. Passing the
     * current time as `to` ignores attempts recorded while the clock was ahead.
     */
    async between(bucket: string, from: number, to: number, limit: number): Promise<readonly number[]> {
      const rows = await db
        .selectFrom('tries')
        .select('at')
        .where('bucket', '=', bucket)
        .where('at', '>', from)
        .where('at', '<=', to)
        .orderBy('at', 'desc')
        .limit(limit)
        .execute()
      return rows.map((row) => row.at).reverse()
    },
    async remove(bucket: string, id: string): Promise<void> {
      await db.deleteFrom('tries').where('bucket', '=', bucket).where('id', '=', id).execute()
    },
    async clear(bucket: string): Promise<void> {
      await db.deleteFrom('tries').where('bucket', '=', bucket).execute()
    },
    async deleteBefore(at: number): Promise<number> {
      const removed = await db.deleteFrom('tries').where('at', '<', at).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
  }
}
