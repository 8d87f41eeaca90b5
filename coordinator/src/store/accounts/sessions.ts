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
export interface SessionStore {
  insert(session: StoredSession): Promise<void>
  find(tokenHash: string, now: number): Promise<FoundSession | undefined>
  touch(tokenHash: string, lastUsedAt: number, expiresAt: number): Promise<void>
  /** Records a reauthentication. */
  confirm(tokenHash: string, at: number): Promise<void>
  isConfirmed(tokenHash: string, since: number): Promise<boolean>
  /** Returns the valid sessions, newest first. */
  list(accountId: string, now: number, page: PageRequest): Promise<readonly StoredSession[]>
  /** @returns the id of the removed session */
  remove(tokenHash: string): Promise<string | undefined>
  /** @returns the removed session; undefined if the account has no such session */
  removeById(accountId: string, id: string, now: number): Promise<{ readonly tokenHash: string } | undefined>
  /** Removes all but the one with this hash. @returns how many */
  removeOthers(accountId: string, tokenHash: string): Promise<number>
  removeOfAccount(accountId: string): Promise<void>
  deleteExpired(now: number): Promise<number>
}

/** Creates the queries for sessions. */
export function createSessionStore(db: Db): SessionStore {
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
    async insert(session) {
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
    async find(tokenHash, now) {
      const [row] = await find(tokenHash, now)
      return row === undefined ? undefined : { ...row, isOperator: row.operatorId !== null }
    },
    list(accountId, now, page) {
      let query = db
        .selectFrom('sessions')
        .select(['id', 'token_hash as tokenHash', 'account_id as accountId', 'user_agent as userAgent'])
        .select(['created_at as createdAt', 'last_used_at as lastUsedAt', 'expires_at as expiresAt'])
        .where('account_id', '=', accountId)
        .where('expires_at', '>', now)
      if (page.after !== undefined) query = query.where('id', '<', page.after)
      return query.orderBy('id', 'desc').limit(page.limit).execute()
    },
    async touch(tokenHash, lastUsedAt, expiresAt) {
      await db
        .updateTable('sessions')
        .set({ last_used_at: lastUsedAt, expires_at: expiresAt })
        .where('token_hash', '=', tokenHash)
        .execute()
    },
    async confirm(tokenHash, at) {
      await db.updateTable('sessions').set({ confirmed_at: at }).where('token_hash', '=', tokenHash).execute()
    },
    async isConfirmed(tokenHash, since) {
      const query = db.selectFrom('sessions').select('id').where('token_hash', '=', tokenHash)
      return (await query.where('confirmed_at', '>=', since).executeTakeFirst()) !== undefined
    },
    async remove(tokenHash) {
      const removed = await db
        .deleteFrom('sessions')
        .where('token_hash', '=', tokenHash)
        .returning('id')
        .executeTakeFirst()
      return removed?.id
    },
    removeById: (accountId, id, now) =>
      db
        .deleteFrom('sessions')
        .where('account_id', '=', accountId)
        .where('id', '=', id)
        .where('expires_at', '>', now)
        .returning('token_hash as tokenHash')
        .executeTakeFirst(),
    async removeOthers(accountId, tokenHash) {
      const removed = await db
        .deleteFrom('sessions')
        .where('account_id', '=', accountId)
        .where('token_hash', '!=', tokenHash)
        .executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
    async removeOfAccount(accountId) {
      await db.deleteFrom('sessions').where('account_id', '=', accountId).execute()
    },
    async deleteExpired(now) {
      const removed = await db.deleteFrom('sessions').where('expires_at', '<=', now).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
  }
}
