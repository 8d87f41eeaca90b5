import type { Scope } from '@muster/protocol/wire/accounts/accounts.ts'
import { prepareQuery } from '../database/prepared-query.ts'
import type { Db, PageRequest } from '../query.ts'

/** An API token without its secret. */
export interface StoredApiToken {
  readonly id: string
  readonly accountId: string
  readonly name: string
  readonly scopes: readonly Scope[]
  readonly createdAt: number
  readonly lastUsedAt: number | null
  readonly expiresAt: number
}

/** A valid token with its account. */
export interface FoundApiToken extends StoredApiToken {
  readonly login: string
  readonly accountCreatedAt: number
  readonly isOperator: boolean
  /** Last sign-in of the account at an identity provider; null when it has a password. */
  readonly accountProvenAt: number | null
}

const COLUMNS = [
  'api_tokens.id as id',
  'api_tokens.account_id as accountId',
  'api_tokens.name as name',
  'api_tokens.scopes as scopes',
  'api_tokens.created_at as createdAt',
  'api_tokens.last_used_at as lastUsedAt',
  'api_tokens.expires_at as expiresAt',
] as const

/** Queries for API tokens. */
export function createApiTokenStore(db: Db) {
  const find = prepareQuery(db, (tokenHash: string, now: number) =>
    db
      .selectFrom('api_tokens')
      .innerJoin('accounts', 'accounts.id', 'api_tokens.account_id')
      .leftJoin('operators', 'operators.account_id', 'api_tokens.account_id')
      .select([...COLUMNS, 'accounts.login as login', 'accounts.created_at as accountCreatedAt'])
      .select('operators.account_id as operatorId')
      .select('accounts.proven_at as accountProvenAt')
      .where('token_hash', '=', tokenHash)
      .where('expires_at', '>', now),
  )
  return {
    async insert(token: StoredApiToken, tokenHash: string): Promise<void> {
      await db
        .insertInto('api_tokens')
        .values({
          id: token.id,
          token_hash: tokenHash,
          account_id: token.accountId,
          name: token.name,
          scopes: JSON.stringify(token.scopes),
          created_at: token.createdAt,
          last_used_at: token.lastUsedAt,
          expires_at: token.expiresAt,
        })
        .execute()
    },
    async find(tokenHash: string, now: number): Promise<FoundApiToken | undefined> {
      const [row] = await find(tokenHash, now)
      return row && { ...row, scopes: decodeScopes(row.scopes), isOperator: row.operatorId !== null }
    },
    async touch(id: string, at: number): Promise<void> {
      await db.updateTable('api_tokens').set({ last_used_at: at }).where('id', '=', id).execute()
    },
    /** Newest first, expired ones included until they are swept. */
    async list(accountId: string, page: PageRequest): Promise<readonly StoredApiToken[]> {
      let query = db.selectFrom('api_tokens').select(COLUMNS).where('account_id', '=', accountId)
      if (page.after !== undefined) query = query.where('id', '<', page.after)
      const rows = await query.orderBy('id', 'desc').limit(page.limit).execute()
      return rows.map((row) => ({ ...row, scopes: decodeScopes(row.scopes) }))
    },
    async count(accountId: string): Promise<number> {
      const row = await db
        .selectFrom('api_tokens')
        .select((eb) => eb.fn.countAll<number>().as('count'))
        .where('account_id', '=', accountId)
        .executeTakeFirstOrThrow()
      return Number(row.count)
    },
    async remove(accountId: string, id: string): Promise<StoredApiToken | undefined> {
      const row = await db
        .deleteFrom('api_tokens')
        .where('account_id', '=', accountId)
        .where('id', '=', id)
        .returning(['id', 'account_id as accountId', 'name', 'scopes', 'created_at as createdAt'])
        .returning(['last_used_at as lastUsedAt', 'expires_at as expiresAt'])
        .executeTakeFirst()
      return row === undefined ? undefined : { ...row, scopes: decodeScopes(row.scopes) }
    },
    /**
     * Whether the token still exists and is valid.
     *
     * @param provenSince - the oldest provider sign-in that keeps it valid
     */
    async isLive(id: string, now: number, provenSince: number): Promise<boolean> {
      const row = await db
        .selectFrom('api_tokens')
        .innerJoin('accounts', 'accounts.id', 'api_tokens.account_id')
        .select('api_tokens.id')
        .where('api_tokens.id', '=', id)
        .where('suspended_at', 'is', null)
        .where('expires_at', '>', now)
        .where((eb) => eb.or([eb('proven_at', 'is', null), eb('proven_at', '>=', provenSince)]))
        .executeTakeFirst()
      return row !== undefined
    },
    async removeOfAccount(accountId: string): Promise<void> {
      await db.deleteFrom('api_tokens').where('account_id', '=', accountId).execute()
    },
    async deleteExpired(before: number): Promise<number> {
      const removed = await db.deleteFrom('api_tokens').where('expires_at', '<=', before).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
  }
}

/** Only this program writes the column, so it needs no validation. */
function decodeScopes(text: string): readonly Scope[] {
  return JSON.parse(text)
}
