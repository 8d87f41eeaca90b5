import { type Kysely, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Machines whose status is rewritten at once. */
const BATCH = 1000

/** Adds sealed orders, their responses, keyrings, and owner-only PINs. */
export const orders: Migration = {
  async up(db: Kysely<unknown>) {
    await createOrders(db)
    await createKeyrings(db)
    await db.schema.alterTable('machines').addColumn('keys', 'text').execute()
    await db.schema
      .alterTable('pairings')
      .addColumn('owned_machine_id', 'text', (c) => c.references('machines.id').onDelete('cascade'))
      .execute()
    await db.schema.createIndex('pairings_by_machine').on('pairings').column('owned_machine_id').execute()
    await forgetDigests(db)
  },
}

async function createOrders(db: Kysely<unknown>): Promise<void> {
  await db.schema
    .createTable('orders')
    .addColumn('id', 'text', (c) => c.primaryKey())
    .addColumn('account_id', 'text', (c) => c.notNull().references('accounts.id').onDelete('cascade'))
    .addColumn('delivery', 'text', (c) => c.notNull())
    .addColumn('topic', 'text')
    .addColumn('created_at', 'bigint', (c) => c.notNull())
    .addColumn('size_bytes', 'bigint', (c) => c.notNull())
    .addColumn('body', 'text', (c) => c.notNull())
    .execute()
  await db.schema.createIndex('orders_by_account').on('orders').columns(['account_id', 'size_bytes']).execute()
  await db.schema
    .createTable('order_deliveries')
    .addColumn('order_id', 'text', (c) => c.notNull().references('orders.id').onDelete('cascade'))
    .addColumn('machine_id', 'text', (c) => c.notNull().references('machines.id').onDelete('cascade'))
    .addColumn('state', 'text', (c) => c.notNull())
    .addColumn('ends_at', 'bigint', (c) => c.notNull())
    .addColumn('size_bytes', 'bigint', (c) => c.notNull())
    .addColumn('last_number', 'bigint')
    .addPrimaryKeyConstraint('order_deliveries_key', ['order_id', 'machine_id'])
    .execute()
  await db.schema
    .createIndex('order_deliveries_by_machine')
    .on('order_deliveries')
    .columns(['machine_id', 'state'])
    .execute()
  await db.schema.createIndex('order_deliveries_by_end').on('order_deliveries').column('ends_at').execute()
  await db.schema
    .createTable('order_answers')
    .addColumn('order_id', 'text', (c) => c.notNull())
    .addColumn('machine_id', 'text', (c) => c.notNull())
    .addColumn('number', 'bigint', (c) => c.notNull())
    .addColumn('body', 'text', (c) => c.notNull())
    .addPrimaryKeyConstraint('order_answers_key', ['order_id', 'machine_id', 'number'])
    .addForeignKeyConstraint(
      'order_answers_delivery',
      ['order_id', 'machine_id'],
      'order_deliveries',
      ['order_id', 'machine_id'],
      (constraint) => constraint.onDelete('cascade'),
    )
    .execute()
}

async function createKeyrings(db: Kysely<unknown>): Promise<void> {
  await db.schema
    .createTable('keyrings')
    .addColumn('account_id', 'text', (c) => c.notNull().references('accounts.id').onDelete('cascade'))
    .addColumn('version', 'bigint', (c) => c.notNull())
    .addColumn('created_at', 'bigint', (c) => c.notNull())
    .addColumn('statement', 'text', (c) => c.notNull())
    .addColumn('welcome_for', 'text')
    .addColumn('welcome', 'text')
    .addPrimaryKeyConstraint('keyrings_key', ['account_id', 'version'])
    .execute()
}

/**
 * Removes the context digests that machines used to report, which could be used to brute-force a secret in the context.
 */
async function forgetDigests(db: Kysely<unknown>): Promise<void> {
  for (let after = ''; ; ) {
    const { rows } = await sql<{ id: string; status: string }>`
      select id, status from machines where id > ${after} order by id limit ${BATCH}`.execute(db)
    for (const { id, status } of rows) {
      const { context, ...rest } = JSON.parse(status)
      if (context?.digest === undefined) continue
      const { digest: _digest, ...reported } = context
      const cleaned = JSON.stringify({ ...rest, context: reported })
      await sql`update machines set status = ${cleaned} where id = ${id}`.execute(db)
    }
    const last = rows.at(-1)
    if (last === undefined) return
    after = last.id
  }
}
