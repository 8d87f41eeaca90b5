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
export interface IdempotentReplyStore {
  find(key: ReplyKey, since: number): Promise<StoredReply | undefined>
  /** Stores a response, replacing an expired one with the same key. */
  insert(key: ReplyKey, reply: StoredReply): Promise<void>
  count(accountId: string): Promise<number>
  removeOfAccount(accountId: string): Promise<void>
  /** @param route - only this route's responses. @default all routes */
  deleteBefore(at: number, route?: string): Promise<number>
}

/** Creates the queries for stored responses. */
export function createIdempotentReplyStore(db: Db): IdempotentReplyStore {
  return {
    async find({ accountId, route, key }, since) {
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
    async insert({ accountId, route, key }, reply) {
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
    async count(accountId) {
      const row = await db
        .selectFrom('idempotent_replies')
        .select((eb) => eb.fn.countAll<number>().as('count'))
        .where('account_id', '=', accountId)
        .executeTakeFirstOrThrow()
      return Number(row.count)
    },
    async removeOfAccount(accountId) {
      await db.deleteFrom('idempotent_replies').where('account_id', '=', accountId).execute()
    },
    async deleteBefore(at, route) {
      let query = db.deleteFrom('idempotent_replies').where('created_at', '<', at)
      if (route !== undefined) query = query.where('route', '=', route)
      return Number((await query.executeTakeFirst()).numDeletedRows)
    },
  }
}
