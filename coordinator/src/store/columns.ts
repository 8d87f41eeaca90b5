import type { Kysely } from 'kysely'
import type { Tables } from './schema/tables.ts'

/** Lists the columns of all tables, as `TABLE.COLUMN`. */
export async function readColumns(db: Kysely<Tables>): Promise<ReadonlySet<string>> {
  const tables = await db.introspection.getTables({ withInternalKyselyTables: true })
  return new Set(tables.flatMap(({ name, columns }) => columns.map((column) => `${name}.${column.name}`)))
}
