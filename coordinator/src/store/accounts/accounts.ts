import type { Db } from '../query.ts'
import { createNameBindingStore, LOGIN_SCOPE } from '../sharing/name-bindings.ts'

/** A user account. Its sign-in methods are stored separately. */
export interface StoredAccount {
  readonly id: string
  readonly login: string
  readonly createdAt: number
}

/**
 * The system account that owns the built-in market entries. It cannot sign in, and is excluded from login lookups and
 * user lists.
 */
export const PUBLISHER_ID = `acc_${'0'.repeat(26)}`
/** The publisher's reserved login. */
const PUBLISHER_LOGIN = 'muster'

/** Queries for accounts. */
export function createAccountStore(db: Db) {
  const columns = ['id', 'login', 'created_at as createdAt'] as const
  const people = () => db.selectFrom('accounts').where('id', '!=', PUBLISHER_ID)
  const bindings = createNameBindingStore(db)
  const add = async ({ id, login, createdAt }: StoredAccount) => {
    if ((await bindings.idOf(LOGIN_SCOPE, login)) !== undefined) return false
    const result = await db
      .insertInto('accounts')
      .values({ id, login, created_at: createdAt })
      .onConflict((conflict) => conflict.column('login').doNothing())
      .executeTakeFirst()
    return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
  }
  return {
    /** @returns false if the login is taken or reserved, or belonged to a deleted account */
    insert: async (account: StoredAccount): Promise<boolean> =>
      account.login !== PUBLISHER_LOGIN && (await add(account)),
    byLogin: (login: string): Promise<StoredAccount | undefined> =>
      people().select(columns).where('login', '=', login).executeTakeFirst(),
    byId: (id: string): Promise<StoredAccount | undefined> =>
      db.selectFrom('accounts').select(columns).where('id', '=', id).executeTakeFirst(),
    /** Returns the ids of the accounts that match these ids or logins. */
    async idsOf(names: readonly string[]): Promise<readonly string[]> {
      if (names.length === 0) return []
      const query = people().select('id')
      const rows = await query.where((eb) => eb.or([eb('id', 'in', names), eb('login', 'in', names)])).execute()
      return rows.map(({ id }) => id)
    },
    /** Sign-in names by id. */
    async loginsOf(ids: readonly string[]): Promise<ReadonlyMap<string, string>> {
      if (ids.length === 0) return new Map()
      const rows = await db.selectFrom('accounts').select(['id', 'login']).where('id', 'in', ids).execute()
      return new Map(rows.map(({ id, login }) => [id, login]))
    },
    /** Records a sign-in at an identity provider, for accounts without a password. */
    async prove(id: string, at: number): Promise<void> {
      await db.updateTable('accounts').set({ proven_at: at }).where('id', '=', id).execute()
    },
    async isSuspended(id: string): Promise<boolean> {
      const query = db.selectFrom('accounts').select('id').where('id', '=', id).where('suspended_at', 'is not', null)
      return (await query.executeTakeFirst()) !== undefined
    },
    /** @param at - epoch ms, or null to resume the account */
    async setSuspended(id: string, at: number | null): Promise<void> {
      await db.updateTable('accounts').set({ suspended_at: at }).where('id', '=', id).execute()
    },
    /** Deletes the account and retires its login. Everything that it owns must be deleted first. */
    async remove(id: string): Promise<void> {
      const row = await db.deleteFrom('accounts').where('id', '=', id).returning('login').executeTakeFirst()
      if (row !== undefined) await bindings.bind(LOGIN_SCOPE, row.login, id)
      await bindings.release(id)
    },
    async count(): Promise<number> {
      const row = await people()
        .select((eb) => eb.fn.countAll<number>().as('count'))
        .executeTakeFirstOrThrow()
      return Number(row.count)
    },
    /**
     * Creates the publisher account if it is missing. If an existing user has its login, the publisher is named
     * `muster-2`.
     */
    async addPublisher(createdAt: number): Promise<void> {
      const query = db.selectFrom('accounts').select('id').where('id', '=', PUBLISHER_ID)
      if ((await query.executeTakeFirst()) !== undefined) return
      let [login, number] = [PUBLISHER_LOGIN, 1]
      while (!(await add({ id: PUBLISHER_ID, login, createdAt }))) login = `${PUBLISHER_LOGIN}-${++number}`
    },
  }
}
