import type { Kysely } from 'kysely'
import { readColumns } from './columns.ts'
import type { Tables } from './schema/tables.ts'

/*
 * Muster 0.4.0 and 0.5.0 both call their schema `0001-schema`, but that of 0.4.0 lacks two columns. Adding them is not
 * recorded as a migration, because 0.5.0 refuses a store that lists one which it does not know.
 */

/** The name under which this step is shown among the migrations. */
export const FIRST_SCHEMA_STEP = '0001-schema-from-0.4.0'

/** The columns that a store of 0.4.0 lacks, as `TABLE.COLUMN`. Both hold optional text. */
export const COLUMNS_SINCE_0_5 = ['machines.agent_runs', 'orders.rollout']

/** Adds the columns in one transaction. @returns false if another process has added them meanwhile */
export function completeFirstSchema(db: Kysely<Tables>): Promise<boolean> {
  return db.transaction().execute(async (trx) => {
    const present = await readColumns(trx)
    const missing = COLUMNS_SINCE_0_5.filter((name) => !present.has(name))
    for (const name of missing) {
      const [table = '', column = ''] = name.split('.')
      await trx.schema.alterTable(table).addColumn(column, 'text').execute()
    }
    return missing.length > 0
  })
}
