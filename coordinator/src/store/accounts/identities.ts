import type { Db } from '../query.ts'

/** The issuer of password identities, whose subject is the account id. */
const PASSWORD = 'password'

/** A provider identity that is linked to an account. */
export interface StoredIdentity {
  readonly id: string
  /** The provider's URL. Together with `subject`, it identifies the user permanently. */
  readonly issuer: string
  readonly subject: string
  readonly accountId: string
  /** The display name at the provider; may be empty. */
  readonly name: string
  readonly linkedAt: number
}

/** Queries for accounts' sign-in methods. */
export function createIdentityStore(db: Db) {
  return {
    /** Hash of an account's password; undefined when it has none. */
    async passwordHash(accountId: string): Promise<string | undefined> {
      const query = db.selectFrom('identities').select('password_hash').where('issuer', '=', PASSWORD)
      return (await query.where('subject', '=', accountId).executeTakeFirst())?.password_hash ?? undefined
    },
    async setPassword(accountId: string, passwordHash: string): Promise<void> {
      await db
        .insertInto('identities')
        .values({ issuer: PASSWORD, subject: accountId, account_id: accountId, password_hash: passwordHash })
        .onConflict((conflict) => conflict.columns(['issuer', 'subject']).doUpdateSet({ password_hash: passwordHash }))
        .execute()
    },
    /** Returns the account that a provider identity is linked to. */
    async accountOf(issuer: string, subject: string): Promise<string | undefined> {
      if (issuer === PASSWORD) return undefined
      const query = db.selectFrom('identities').select('account_id').where('issuer', '=', issuer)
      return (await query.where('subject', '=', subject).executeTakeFirst())?.account_id
    },
    /** Links an identity. It must not be linked yet: check with `accountOf`. */
    async link({ id, issuer, subject, accountId, name, linkedAt }: StoredIdentity): Promise<void> {
      await db
        .insertInto('identities')
        .values({ id, issuer, subject, account_id: accountId, name, linked_at: linkedAt })
        .execute()
    },
    /** Records a sign-in. @param groupsMissingAt - null if the provider sent the groups */
    async note(issuer: string, subject: string, name: string, groupsMissingAt: number | null): Promise<void> {
      await db
        .updateTable('identities')
        .set({ name, groups_missing_at: groupsMissingAt })
        .where('issuer', '=', issuer)
        .where('subject', '=', subject)
        .execute()
    },
    /** Returns an account's provider identities, oldest first. */
    async list(accountId: string): Promise<readonly StoredIdentity[]> {
      const rows = await db
        .selectFrom('identities')
        .select(['id', 'issuer', 'subject', 'account_id as accountId', 'name', 'linked_at as linkedAt'])
        .where('account_id', '=', accountId)
        .where('issuer', '!=', PASSWORD)
        .orderBy('id')
        .execute()
      return rows.map(({ id, name, linkedAt, ...row }) => ({
        ...row,
        id: id ?? '',
        name: name ?? '',
        linkedAt: linkedAt ?? 0,
      }))
    },
    async remove(accountId: string, id: string): Promise<void> {
      await db.deleteFrom('identities').where('account_id', '=', accountId).where('id', '=', id).execute()
    },
    /** Counts an issuer's identities. */
    async countOf(issuer: string): Promise<number> {
      const row = await db
        .selectFrom('identities')
        .select((eb) => eb.fn.countAll<number>().as('count'))
        .where('issuer', '=', issuer)
        .executeTakeFirstOrThrow()
      return Number(row.count)
    },
    /** Counts an issuer's users who signed in since `since` without a groups claim. */
    async countWithoutGroups(issuer: string, since: number): Promise<number> {
      const row = await db
        .selectFrom('identities')
        .select((eb) => eb.fn.countAll<number>().as('count'))
        .where('issuer', '=', issuer)
        .where('groups_missing_at', '>=', since)
        .executeTakeFirstOrThrow()
      return Number(row.count)
    },
  }
}
