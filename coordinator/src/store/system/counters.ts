import type { Db } from '../query.ts'

const PREFIX = 'metric:'

/** Counters for metrics. They commit with the change that they count, and are the same for all replicas. */
export function createMetricCounterStore(db: Db) {
  return {
    /** Adds 1 for each occurrence of a name. Names must come from a fixed set, because counters are never deleted. */
    async increment(names: readonly string[]): Promise<void> {
      for (const [name, { length }] of Map.groupBy(names, String)) await countUp(db, [PREFIX + name], length)
    },
    async value(name: string): Promise<number> {
      const row = await db
        .selectFrom('counters')
        .select('value')
        .where('name', '=', PREFIX + name)
        .executeTakeFirst()
      return row?.value ?? 0
    },
  }
}

/** Adds `by` to each named counter, which starts at 0. @returns the new values */
export async function countUp(db: Db, names: readonly string[], by: number): Promise<ReadonlyMap<string, number>> {
  const rows = await db
    .insertInto('counters')
    .values(names.map((name) => ({ name, value: by })))
    .onConflict((conflict) => conflict.column('name').doUpdateSet((eb) => ({ value: eb('counters.value', '+', by) })))
    .returning(['name', 'value'])
    .execute()
  return new Map(rows.map(({ name, value }) => [name, value]))
}
