import { type Kysely, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Numbers events per account, because a global sequence would reveal other accounts' activity. */
export const eventPositions: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .alterTable('events')
      .addColumn('position', 'bigint', (c) => c.notNull().defaultTo(0))
      .execute()
    await sql`
      update events set position = numbered.position
      from (
        select sequence, row_number() over (partition by account_id order by sequence) as position from events
      ) as numbered
      where numbered.sequence = events.sequence`.execute(db)
    await sql`
      insert into counters (name, value)
      select 'events:' || account_id, max(position) from events group by account_id`.execute(db)
    await sql`delete from counters where name = 'events-pruned'`.execute(db)
    await db.schema.dropIndex('events_by_account').execute()
    await db.schema.createIndex('events_by_account').on('events').columns(['account_id', 'position']).unique().execute()
  },
}
