import { type Kysely, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Moves passwords from accounts to a table of sign-in methods. */
export const identities: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('identities')
      .addColumn('issuer', 'text', (c) => c.notNull())
      .addColumn('subject', 'text', (c) => c.notNull())
      .addColumn('account_id', 'text', (c) => c.notNull().references('accounts.id').onDelete('cascade'))
      .addColumn('password_hash', 'text')
      .addPrimaryKeyConstraint('identities_key', ['issuer', 'subject'])
      .execute()
    await db.schema.createIndex('identities_by_account').on('identities').column('account_id').execute()
    await sql`insert into identities (issuer, subject, account_id, password_hash)
      select 'password', id, id, password_hash from accounts`.execute(db)
    await db.schema.alterTable('accounts').dropColumn('password_hash').execute()
  },
}
