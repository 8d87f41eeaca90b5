import { prepareQuery } from '../database/prepared-query.ts'
import type { Db, PageRequest } from '../query.ts'

/** A browser session with the account it belongs to. */
export interface StoredSession {
  readonly id: string
  readonly tokenHash: string
  readonly accountId: string
  /** The browser's user agent at sign-in. */
  readonly userAgent: string
  readonly createdAt: number
  readonly lastUsedAt: number
  readonly expiresAt: number
}

/** A valid session with its account. */
export interface FoundSession extends Omit<StoredSession, 'id' | 'userAgent'> {
  readonly login: string
  readonly accountCreatedAt: number
  readonly isOperator: boolean
}

/** Queries for browser sessions. */
export function createSessionStore(db: Db) {
  const find = prepareQuery(db, (tokenHash: string, now: number) =>
    db
      .selectFrom('sessions')
      .innerJoin('accounts', 'accounts.id', 'sessions.account_id')
      .leftJoin('operators', 'operators.account_id', 'sessions.account_id')
      .select(['token_hash as tokenHash', 'sessions.account_id as accountId', 'sessions.created_at as createdAt'])
      .select(['last_used_at as lastUsedAt', 'expires_at as expiresAt'])
      .select(['login', 'accounts.created_at as accountCreatedAt', 'operators.account_id as operatorId'])
      .where('token_hash', '=', tokenHash)
      .where('expires_at', '>', now),
  )
  return {
    async insert(session: StoredSession): Promise<void> {
      await db
        .insertInto('sessions')
        .values({
          id: session.id,
          token_hash: session.tokenHash,
          account_id: session.accountId,
          user_agent: session.userAgent,
          created_at: session.createdAt,
          last_used_at: session.lastUsedAt,
          expires_at: session.expiresAt,
        })
        .execute()
    },
    async find(tokenHash: string, now: number): Promise<FoundSession | undefined> {
      const [row] = await find(tokenHash, now)
      return row === undefined ? undefined : { ...row, isOperator: row.operatorId !== null }
    },
    /** Returns the valid sessions, newest first. */
    list(accountId: string, now: number, page: PageRequest): Promise<readonly StoredSession[]> {
      let query = db
        .selectFrom('sessions')
        .select(['id', 'token_hash as tokenHash', 'account_id as accountId', 'user_agent as userAgent'])
        .select(['created_at as createdAt', 'last_used_at as lastUsedAt', 'expires_at as expiresAt'])
        .where('account_id', '=', accountId)
        .where('expires_at', '>', now)
      if (page.after !== undefined) query = query.where('id', '<', page.after)
      return query.orderBy('id', 'desc').limit(page.limit).execute()
    },
    async touch(tokenHash: string, lastUsedAt: number, expiresAt: number): Promise<void> {
      await db
        .updateTable('sessions')
        .set({ last_used_at: lastUsedAt, expires_at: expiresAt })
        .where('token_hash', '=', tokenHash)
        .execute()
    },
    /** Records a reauthentication. */
    async confirm(tokenHash: string, at: number): Promise<void> {
      await db.updateTable('sessions').set({ confirmed_at: at }).where('token_hash', '=', tokenHash).execute()
    },
    async isConfirmed(tokenHash: string, since: number): Promise<boolean> {
      const query = db.selectFrom('sessions').select('id').where('token_hash', '=', tokenHash)
      return (await query.where('confirmed_at', '>=', since).executeTakeFirst()) !== undefined
    },
    /** @returns the id of the removed session */
    async remove(tokenHash: string): Promise<string | undefined> {
      const removed = await db
        .deleteFrom('sessions')
        .where('token_hash', '=', tokenHash)
        .returning('id')
        .executeTakeFirst()
      return removed?.id
    },
    /** @returns the removed session; undefined if the account has no such session */
    removeById: (accountId: string, id: string, now: number): Promise<{ readonly tokenHash: string } | undefined> =>
      db
        .deleteFrom('sessions')
        .where('account_id', '=', accountId)
        .where('id', '=', id)
        .where('expires_at', '>', now)
        .returning('token_hash as tokenHash')
        .executeTakeFirst(),
    /** Removes all but the one with this hash. @returns how many */
    async removeOthers(accountId: string, tokenHash: string): Promise<number> {
      const removed = await db
        .deleteFrom('sessions')
        .where('account_id', '=', accountId)
        .where('token_hash', '!=', tokenHash)
        .executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
    async removeOfAccount(accountId: string): Promise<void> {
      await db.deleteFrom('sessions').where('account_id', '=', accountId).execute()
    },
    async deleteExpired(now: number): Promise<number> {
      const removed = await db.deleteFrom('sessions').where('expires_at', '<=', now).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
  }
}
