import type { Db } from '../query.ts'

/** The stored response to a request with an Idempotency-Key. */
export interface StoredReply {
  readonly requestDigest: string
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
  readonly createdAt: number
}

/** Identifies a request by account, route and Idempotency-Key. */
export interface ReplyKey {
  readonly accountId: string
  readonly route: string
  readonly key: string
}

/** Queries for the stored responses to requests with an Idempotency-Key. */
export function createIdempotentReplyStore(db: Db) {
  return {
    async find({ accountId, route, key }: ReplyKey, since: number): Promise<StoredReply | undefined> {
      const row = await db
        .selectFrom('idempotent_replies')
        .select(['request_digest as requestDigest', 'status', 'headers', 'body', 'created_at as createdAt'])
        .where('account_id', '=', accountId)
        .where('route', '=', route)
        .where('idempotency_key', '=', key)
        .where('created_at', '>', since)
        .executeTakeFirst()
      return row === undefined ? undefined : { ...row, headers: JSON.parse(row.headers) }
    },
    /** Stores a response, replacing an expired one with the same key. */
    async insert({ accountId, route, key }: ReplyKey, reply: StoredReply): Promise<void> {
      await db
        .deleteFrom('idempotent_replies')
        .where('account_id', '=', accountId)
        .where('route', '=', route)
        .where('idempotency_key', '=', key)
        .execute()
      await db
        .insertInto('idempotent_replies')
        .values({
          account_id: accountId,
          route,
          idempotency_key: key,
          request_digest: reply.requestDigest,
          status: reply.status,
          headers: JSON.stringify(reply.headers),
          body: reply.body,
          created_at: reply.createdAt,
        })
        .execute()
    },
    async count(accountId: string): Promise<number> {
      const row = await db
        .selectFrom('idempotent_replies')
        .select((eb) => eb.fn.countAll<number>().as('count'))
        .where('account_id', '=', accountId)
        .executeTakeFirstOrThrow()
      return Number(row.count)
    },
    async removeOfAccount(accountId: string): Promise<void> {
      await db.deleteFrom('idempotent_replies').where('account_id', '=', accountId).execute()
    },
    /** @param route - only this route's responses. @default all routes */
    async deleteBefore(at: number, route?: string): Promise<number> {
      let query = db.deleteFrom('idempotent_replies').where('created_at', '<', at)
      if (route !== undefined) query = query.where('route', '=', route)
      return Number((await query.executeTakeFirst()).numDeletedRows)
    },
  }
}
