import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { Kysely } from 'kysely'
import { type Migration, Migrator } from 'kysely/migration'
import { readColumns } from './columns.ts'
import { COLUMNS_SINCE_0_5, completeFirstSchema, FIRST_SCHEMA_STEP } from './complete-first-schema.ts'
import { createSqliteDialect, openSqlite } from './database/sqlite-dialect.ts'
import { schema } from './migrations/0001-schema.ts'
import type { Tables } from './schema/tables.ts'
import { damagedStore, StoreError } from './store-error.ts'

const FIRST_MIGRATION = '0001-schema'

/** All migrations in order. The store records their names. Neither the name nor the file of a released one may change. */
const MIGRATIONS: Readonly<Record<string, Migration>> = { [FIRST_MIGRATION]: schema }

/** Number of missing columns that an error names. */
const MAX_NAMED_COLUMNS = 3

function createMigrator(db: Kysely<Tables>): Migrator {
  return new Migrator({ db, provider: { getMigrations: async () => ({ ...MIGRATIONS }) } })
}

async function readApplied(db: Kysely<Tables>, columns: ReadonlySet<string>): Promise<readonly string[]> {
  if (!columns.has('kysely_migration.name')) return []
  const rows = await db
    .withTables<{ kysely_migration: { name: string } }>()
    .selectFrom('kysely_migration')
    .select('name')
    .orderBy('name')
    .execute()
  return rows.map((row) => row.name)
}

/** The columns after each migration. They are cached, because every readiness check compares them. */
const expectedColumns = new Map<string, Promise<ReadonlySet<string>>>()

/** Finds out which columns a store must have, by running the migrations up to this one in memory. */
async function columnsAfter(migration: string): Promise<ReadonlySet<string>> {
  await using db = new Kysely<Tables>({ dialect: createSqliteDialect(openSqlite(':memory:')) })
  const { error } = await createMigrator(db).migrateTo(migration)
  if (error !== undefined) throw error
  return await readColumns(db)
}

/** The applied and pending migrations of a store. */
export interface MigrationState {
  readonly applied: readonly string[]
  readonly pending: readonly string[]
}

/**
 * Compares a store's migrations and columns with this program's; changes nothing.
 *
 * @param name - the store, as messages call it
 * @throws {StoreError} too-old, too-new; damaged - it lacks columns that its migrations have created
 */
export async function readMigrations(db: Kysely<Tables>, name: string): Promise<MigrationState> {
  const known = Object.keys(MIGRATIONS)
  // The columns are read again, because another process may be migrating the store.
  const applied = await readApplied(db, await readColumns(db))
  const latest = applied.at(-1)
  if (latest === undefined) return { applied, pending: known }
  if (!applied.includes(FIRST_MIGRATION)) {
    throw new StoreError('too-old', `${name} is from a version before Muster 0.4.0, and cannot be upgraded`, {
      hint: 'Start with an empty data folder or database. This one was not changed.',
    })
  }
  const unknown = applied.filter((migration) => !known.includes(migration))
  if (unknown.length > 0) {
    throw new StoreError('too-new', `${name} was written by a newer version of Muster: it has ${unknown.join(', ')}`, {
      hint: 'Upgrade Muster. To go back to this version, restore a backup from before the upgrade into a new folder.',
      details: { unknown },
    })
  }
  const expected = expectedColumns.get(latest) ?? columnsAfter(latest)
  expectedColumns.set(latest, expected)
  const missing = [...(await expected).difference(await readColumns(db))]
  const pending = known.filter((migration) => !applied.includes(migration))
  if (missing.length === 0) return { applied, pending }
  if (latest === FIRST_MIGRATION && missing.every((column) => COLUMNS_SINCE_0_5.includes(column)))
    return { applied, pending: [FIRST_SCHEMA_STEP, ...pending] }
  const more = missing.length > MAX_NAMED_COLUMNS ? ` and ${missing.length - MAX_NAMED_COLUMNS} more columns` : ''
  throw damagedStore(name, `it lacks ${missing.slice(0, MAX_NAMED_COLUMNS).join(', ')}${more}`)
}

/**
 * Applies pending migrations. Each is atomic, so the next call finishes what an interrupted one has left.
 *
 * @returns the names of the migrations that were applied
 * @throws {StoreError} unusable; as `readMigrations`
 */
export async function migrate(db: Kysely<Tables>, name: string): Promise<readonly string[]> {
  const { pending } = await readMigrations(db, name)
  if (pending.length === 0) return []
  try {
    const completed = pending.includes(FIRST_SCHEMA_STEP) && (await completeFirstSchema(db)) ? [FIRST_SCHEMA_STEP] : []
    const { error, results = [] } = await createMigrator(db).migrateToLatest()
    if (error !== undefined) throw error
    return [...completed, ...results.map((result) => result.migrationName)]
  } catch (cause) {
    throw new StoreError('unusable', `${name} could not be migrated, and its data is intact: ${messageOf(cause)}`, {
      cause,
      hint: 'Fix the cause, such as a full disk, and start again.',
    })
  }
}
