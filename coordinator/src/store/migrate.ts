import type { Kysely } from 'kysely'
import { type Migration, Migrator } from 'kysely/migration'
import { schema } from './migrations/0001-schema.ts'
import type { Tables } from './schema/tables.ts'
import { StoreError } from './store-error.ts'

/** All migrations in order. The store records their names, so a name must never change. */
const MIGRATIONS: Readonly<Record<string, Migration>> = { '0001-schema': schema }

async function readApplied(db: Kysely<Tables>): Promise<readonly string[]> {
  const tables = await db.introspection.getTables({ withInternalKyselyTables: true })
  if (!tables.some((table) => table.name === 'kysely_migration')) return []
  const rows = await db
    .withTables<{ kysely_migration: { name: string } }>()
    .selectFrom('kysely_migration')
    .select('name')
    .orderBy('name')
    .execute()
  return rows.map((row) => row.name)
}

/** The applied and pending migrations of a store. */
export interface MigrationState {
  readonly applied: readonly string[]
  readonly pending: readonly string[]
}

/**
 * Compares a store with this program; changes nothing.
 *
 * @throws {StoreError} too-new — the store has a migration that this program does not know
 */
export async function readMigrations(db: Kysely<Tables>): Promise<MigrationState> {
  const known = Object.keys(MIGRATIONS)
  const applied = await readApplied(db)
  const unknown = applied.filter((name) => !known.includes(name))
  if (unknown.length > 0) {
    throw new StoreError('too-new', `the store was written by a newer version: it has ${unknown.join(', ')}`, {
      hint: 'Run the newer muster-coordinator, or restore a backup made by this version.',
      details: { unknown },
    })
  }
  return { applied, pending: known.filter((name) => !applied.includes(name)) }
}

/**
 * Applies pending migrations.
 *
 * @returns the names of the migrations that were applied
 * @throws {StoreError} too-new
 */
export async function migrate(db: Kysely<Tables>): Promise<readonly string[]> {
  const { pending } = await readMigrations(db)
  if (pending.length === 0) return []
  const migrator = new Migrator({ db, provider: { getMigrations: async () => ({ ...MIGRATIONS }) } })
  const { error, results } = await migrator.migrateToLatest()
  if (error !== undefined) {
    throw new StoreError('unusable', 'the migration failed; the store is unchanged', {
      cause: error,
      hint: 'Run `muster-coordinator doctor`, and check the log for the cause.',
    })
  }
  return (results ?? []).filter((result) => result.status === 'Success').map((result) => result.migrationName)
}
