import { Kysely, sql } from 'kysely'
import { expect, onTestFinished, test } from 'vitest'
import { createSqliteDialect, openSqlite } from '../../src/store/database/sqlite-dialect.ts'
import { initial } from '../../src/store/migrations/0001-initial.ts'
import { eventPositions } from '../../src/store/migrations/0004-event-positions.ts'
import type { Tables } from '../../src/store/schema/tables.ts'

test('existing events are numbered per account, and new ones continue the sequence', async () => {
  const db = new Kysely<Tables>({ dialect: createSqliteDialect(openSqlite(':memory:')) })
  onTestFinished(() => db.destroy())
  await initial.up(db)
  for (const [index, account] of ['a', 'b', 'a', 'a', 'b'].entries()) {
    await sql`insert into events (sequence, account_id, at, type, subject, actor, data)
      values (${index + 7}, ${account}, 0, 'account-created', '', '', '{}')`.execute(db)
  }
  await eventPositions.up(db)
  const events = await db.selectFrom('events').select(['account_id', 'position']).orderBy('sequence').execute()
  expect(events.map((event) => `${event.account_id}${event.position}`)).toEqual(['a1', 'b1', 'a2', 'a3', 'b2'])
  const counters = await db
    .selectFrom('counters')
    .selectAll()
    .where('name', 'like', 'events:%')
    .orderBy('name')
    .execute()
  expect(counters).toEqual([
    { name: 'events:a', value: 3 },
    { name: 'events:b', value: 2 },
  ])
})
