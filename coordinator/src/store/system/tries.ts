import type { Db } from '../query.ts'

/** Queries for rate-limited attempts. A bucket's name identifies the client and the action. */
export interface TryStore {
  /** Serializes transactions that count and add attempts, so that concurrent attempts cannot exceed a limit. */
  lock(): Promise<void>
  add(bucket: string, id: string, at: number): Promise<void>
  /**
   * Returns the times of the latest `limit` attempts after `from` and until `to` (epoch ms), oldest first. Passing the
   * current time as `to` ignores attempts recorded while the clock was ahead.
   */
  between(bucket: string, from: number, to: number, limit: number): Promise<readonly number[]>
  remove(bucket: string, id: string): Promise<void>
  clear(bucket: string): Promise<void>
  deleteBefore(at: number): Promise<number>
}

/** Creates the queries for rate-limited attempts. */
export function createTryStore(db: Db): TryStore {
  return {
    async lock() {
      await db
        .updateTable('counters')
        .set((eb) => ({ value: eb('value', '+', 1) }))
        .where('name', '=', 'tries')
        .execute()
    },
    async add(bucket, id, at) {
      await db.insertInto('tries').values({ bucket, id, at }).execute()
    },
    async between(bucket, from, to, limit) {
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
    async remove(bucket, id) {
      await db.deleteFrom('tries').where('bucket', '=', bucket).where('id', '=', id).execute()
    },
    async clear(bucket) {
      await db.deleteFrom('tries').where('bucket', '=', bucket).execute()
    },
    async deleteBefore(at) {
      const removed = await db.deleteFrom('tries').where('at', '<', at).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
  }
}
