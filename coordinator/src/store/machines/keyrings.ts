import { MAX_KEYRING_VERSIONS } from '@muster/protocol/wire/accounts/keyring.ts'
import { prepareQuery } from '../database/prepared-query.ts'
import type { Db } from '../query.ts'

/** One version of an account's keyring: the clients that can sign orders. */
export interface StoredKeyring {
  readonly accountId: string
  readonly version: number
  readonly createdAt: number
  readonly statement: string
  /** The welcome message for the client that this version added. */
  readonly welcome: { readonly for: string; readonly body: string } | undefined
}

/** Queries for each account's latest keyring versions. */
export interface KeyringStore {
  /** Adds a version, and deletes the oldest beyond the retention limit. */
  insert(keyring: StoredKeyring): Promise<void>
  latest(accountId: string): Promise<Pick<StoredKeyring, 'version' | 'statement'> | undefined>
  /** Returns the statements newer than `version`, oldest first. */
  after(accountId: string, version: number): Promise<readonly string[]>
  /** Returns the latest welcome message for this signing key since `since`. */
  welcome(accountId: string, signingKey: string, since: number): Promise<string | undefined>
}

/** Creates the queries for keyrings. */
export function createKeyringStore(db: Db): KeyringStore {
  const after = prepareQuery(db, (accountId: string, version: number) =>
    db
      .selectFrom('keyrings')
      .select('statement')
      .where('account_id', '=', accountId)
      .where('version', '>', version)
      .orderBy('version'),
  )
  return {
    async insert({ accountId, version, createdAt, statement, welcome }) {
      const row = { account_id: accountId, version, created_at: createdAt, statement }
      await db
        .insertInto('keyrings')
        .values({ ...row, welcome_for: welcome?.for ?? null, welcome: welcome?.body ?? null })
        .execute()
      await db
        .deleteFrom('keyrings')
        .where('account_id', '=', accountId)
        .where('version', '<=', version - MAX_KEYRING_VERSIONS)
        .execute()
    },
    latest: (accountId) =>
      db
        .selectFrom('keyrings')
        .select(['version', 'statement'])
        .where('account_id', '=', accountId)
        .orderBy('version', 'desc')
        .limit(1)
        .executeTakeFirst(),
    after: async (accountId, version) => (await after(accountId, version)).map(({ statement }) => statement),
    async welcome(accountId, signingKey, since) {
      const row = await db
        .selectFrom('keyrings')
        .select('welcome')
        .where('account_id', '=', accountId)
        .where('welcome_for', '=', signingKey)
        .where('created_at', '>', since)
        .orderBy('version', 'desc')
        .limit(1)
        .executeTakeFirst()
      return row?.welcome ?? undefined
    },
  }
}
