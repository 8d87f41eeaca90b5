import type { PendingConsoleRequest } from '@muster/protocol/wire/clusters/consoles.ts'
import type { Db } from '../query.ts'

/** A console request for a cloud's agent. */
export interface StoredConsoleRequest extends PendingConsoleRequest {
  readonly cloudId: string
  /** When the client stops waiting for the response. */
  readonly expiresAt: number
}

/** A pending request, and when it is due for delivery. */
export interface WaitingConsoleRequest extends PendingConsoleRequest {
  readonly dueAt: number
}

/** Queries for the console requests that are relayed to cloud agents. */
export function createConsoleRequestStore(db: Db) {
  return {
    async insert({ id, cloudId, expiresAt, request }: StoredConsoleRequest): Promise<void> {
      const row = { id, cloud_id: cloudId, expires_at: expiresAt, due_at: 0, request, response: null }
      await db.insertInto('console_requests').values(row).execute()
    },
    /** Returns up to `limit` requests without a response, least recently delivered first, so that none is starved. */
    waiting: (cloudId: string, now: number, limit: number): Promise<readonly WaitingConsoleRequest[]> =>
      db
        .selectFrom('console_requests')
        .select(['id', 'request', 'due_at as dueAt'])
        .where('cloud_id', '=', cloudId)
        .where('expires_at', '>', now)
        .where('response', 'is', null)
        .orderBy('due_at')
        .orderBy('id')
        .limit(limit)
        .execute(),
    /** Schedules the redelivery of requests that were just delivered. */
    async postpone(ids: readonly string[], dueAt: number): Promise<void> {
      await db
        .updateTable('console_requests')
        .set({ due_at: dueAt })
        .where('id', 'in', [...ids])
        .execute()
    },
    /** @returns false if no client is waiting */
    async respond(cloudId: string, id: string, response: string): Promise<boolean> {
      const builder = db.updateTable('console_requests').set({ response }).where('id', '=', id)
      const result = await builder.where('cloud_id', '=', cloudId).executeTakeFirst()
      return result.numUpdatedRows > 0n
    },
    async responseOf(id: string): Promise<string | undefined> {
      const builder = db.selectFrom('console_requests').select('response').where('id', '=', id)
      return (await builder.executeTakeFirst())?.response ?? undefined
    },
    async remove(id: string): Promise<void> {
      await db.deleteFrom('console_requests').where('id', '=', id).execute()
    },
    async deleteExpired(now: number): Promise<void> {
      await db.deleteFrom('console_requests').where('expires_at', '<=', now).execute()
    },
  }
}
