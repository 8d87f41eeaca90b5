import { existsSync, statSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import { Kysely, sql } from 'kysely'
import { createDiskReserve, type DiskSpace } from './database/disk-reserve.ts'
import { isCorruption } from './database/failure-code.ts'
import { createPrivateFile } from './database/private-file.ts'
import { hasServed } from './database/serving-lock.ts'
import { createSqliteDialect, openSqlite, SqliteReads } from './database/sqlite-dialect.ts'
import { type MigrationState, migrate, readMigrations } from './migrate.ts'
import { createRepositories, type Repositories } from './repositories.ts'
import type { Tables } from './schema/tables.ts'
import { damagedStore, StoreError } from './store-error.ts'

/** A transaction: all queries, and topics to notify once it is committed. */
export interface Transaction extends Repositories {
  /** Wakes the subscribers of this topic after the commit. */
  notify(topic: string): void
}

/** The coordinator's database. */
export interface Store {
  readonly kind: 'sqlite' | 'postgres'
  /** Queries outside of a transaction. */
  readonly read: Repositories
  /**
   * Runs a task in one transaction, which rolls back if the task throws. Resolves once the commit is durable and
   * listeners have been notified.
   */
  write<T>(task: (tx: Transaction) => Promise<T>): Promise<T>
  /**
   * Subscribes to the topics of this process's commits, and of other processes' while `follow` runs. The topic of an
   * account's events is its id. EVERY_TOPIC means that anything may have changed.
   */
  onCommit(listener: (topic: string) => void): void
  /**
   * Receives other processes' commits until the signal aborts. On connecting it emits EVERY_TOPIC, to cover anything
   * missed. Undefined if the store cannot be shared.
   *
   * @throws if the connection is lost; call it again to reconnect
   */
  readonly follow: ((signal: AbortSignal) => Promise<void>) | undefined
  /** Checks the schema, which is quick. @throws {StoreError} too-old, too-new, damaged */
  migrations(): Promise<MigrationState>
  /** Like `migrations`, but also reads all of a SQLite file to find corruption. */
  verify(): Promise<MigrationState>
  /** Verifies the store, and applies the pending migrations. @throws {StoreError} unusable; as `migrations` */
  migrate(): Promise<readonly string[]>
  /** Returns the free space, including the database's free pages; undefined for a database server. */
  diskSpace(): DiskSpace | undefined
  /** Replenishes the disk reserve. The serving process calls this periodically. */
  keepReserve(): Promise<void>
  /** Checks that the database responds; throws if it does not. */
  ping(): Promise<void>
  /** Returns the database product and its version, such as `PostgreSQL 17.2`. */
  version(): Promise<string>
  /** Copies a consistent state into a new file while in use. SQLite only. */
  copyTo(file: string): Promise<void>
  /** Returns the problems found by the database's integrity check; empty if there are none. */
  integrity(): Promise<readonly string[]>
  close(): Promise<void>
}

/** The location of the data: a folder with a SQLite database, or a PostgreSQL server. */
export type StoreLocation =
  { readonly kind: 'sqlite'; readonly folder: string } | { readonly kind: 'postgres'; readonly url: string }

/** The topic that is emitted when anything may have changed. */
export const EVERY_TOPIC = '*'

/** Name of the embedded database in the data folder. */
export const SQLITE_FILE = 'muster.sqlite'

/**
 * Opens a store without migrating it.
 *
 * @param options - with `mustExist`, a missing SQLite database is an error instead of being created. `name` is what
 * errors call it, if not by its path
 * @throws {StoreError} unusable - the folder or file cannot be opened; damaged
 */
export async function openStore(
  location: StoreLocation,
  options: { readonly mustExist?: boolean; readonly name?: string } = {},
): Promise<Store> {
  if (location.kind === 'postgres') return openOnServer(location.url)
  const file = join(location.folder, SQLITE_FILE)
  const { name = `the store ${file}` } = options
  if (hasServed(location.folder) && !statSync(file, { throwIfNoEntry: false })?.size) {
    throw damagedStore(name, 'it is missing or empty, although a coordinator has served from this folder')
  }
  if (options.mustExist === true && !existsSync(file)) {
    throw new StoreError('unusable', `there is no store in ${location.folder}`, {
      hint: 'Specify its folder with --data, or create one with `muster-coordinator migrate`.',
    })
  }
  try {
    await mkdir(location.folder, { recursive: true, mode: 0o700 })
    const reserve = createDiskReserve(location.folder)
    reserve.spend()
    await createPrivateFile(file)
    const database = openSqlite(file)
    const db = new Kysely<Tables>({ dialect: createSqliteDialect(database) })
    const reads = new SqliteReads<Tables>(file)
    const { write, onCommit } = createWrites(db, { committed: () => reads.refresh() })
    const writeWithReserve: Store['write'] = (task) => {
      reserve.spend()
      return write(task)
    }
    return {
      ...createStore('sqlite', name, db, { write: writeWithReserve, onCommit }),
      read: createRepositories(reads, { account: () => undefined }),
      // Close the writer last: the last connection cleans up the WAL files, and a read-only one cannot.
      close: () => reads.destroy().then(() => db.destroy()),
      diskSpace: () => withFreePages(reserve.diskSpace(), database),
      keepReserve: reserve.refill,
      copyTo: async (copy) => void (await sql`vacuum into ${copy}`.execute(db)),
    }
  } catch (cause) {
    if (isCorruption(cause)) throw damagedStore(name, messageOf(cause), cause)
    throw new StoreError('unusable', `the store ${file} cannot be opened: ${messageOf(cause)}`, {
      cause,
      hint: 'Check that this user can write to the folder and that the disk is not full.',
    })
  }
}

/** Adds the database's free pages, which are reusable although the file does not shrink. */
function withFreePages(space: DiskSpace, database: DatabaseSync): DiskSpace {
  const pragma = (name: string) => Number(database.prepare(`pragma ${name}`).get()?.[name])
  return { ...space, freeBytes: space.freeBytes + pragma('freelist_count') * pragma('page_size') }
}

async function openOnServer(url: string): Promise<Store> {
  try {
    // Loaded lazily: SQLite does not need it.
    const { createPostgresDialect } = await import('./database/postgres-dialect.ts')
    const { createPostgresNotices } = await import('./database/postgres-notices.ts')
    const db = new Kysely<Tables>({ dialect: createPostgresDialect(url) })
    const notices = createPostgresNotices(url)
    // Queue this process's transactions here rather than in the server, where each would occupy a connection.
    const mutex = createMutex()
    const { write, onCommit, emit } = createWrites(db, { announce: notices.announce })
    // The pool connects lazily, and a wrong URL must be reported here.
    await sql`select 1`.execute(db)
    return {
      ...createStore('postgres', 'the database in DATABASE_URL', db, {
        write: (task) => mutex(() => write(task)),
        onCommit,
      }),
      follow: (signal) => notices.follow(emit, () => emit(EVERY_TOPIC), signal),
    }
  } catch (cause) {
    throw new StoreError('unusable', `the PostgreSQL server in DATABASE_URL cannot be used: ${messageOf(cause)}`, {
      cause,
      hint: 'Check the host, user and database in DATABASE_URL, and that the server is reachable from this machine.',
    })
  }
}

/** Transactions and their commit listeners. */
interface Writes extends Pick<Store, 'write' | 'onCommit'> {
  /** Notifies the listeners of a change. */
  emit(topic: string): void
}

/** Hooks that run around each transaction. */
interface WriteHooks {
  /** Notifies other processes, within the transaction. */
  readonly announce?: (trx: Kysely<Tables>, topics: ReadonlySet<string>) => Promise<void>
  readonly committed?: () => void
}

function createWrites(db: Kysely<Tables>, { announce, committed }: WriteHooks): Writes {
  const listeners: ((topic: string) => void)[] = []
  const emit = (topic: string) => {
    for (const listener of listeners) listener(topic)
  }
  return {
    emit,
    onCommit: (listener) => listeners.push(listener),
    async write(task) {
      const topics = new Set<string>()
      const result = await db.transaction().execute(async (trx) => {
        const repositories = createRepositories(trx, { account: (id) => topics.add(id) })
        const done = await task({ ...repositories, notify: (topic) => topics.add(topic) })
        await announce?.(trx, topics)
        return done
      })
      committed?.()
      for (const topic of topics) emit(topic)
      return result
    },
  }
}

function createStore(
  kind: Store['kind'],
  name: string,
  db: Kysely<Tables>,
  { write, onCommit }: Pick<Writes, 'write' | 'onCommit'>,
): Store {
  const migrations = () =>
    readMigrations(db, name).catch((cause: unknown) => {
      throw isCorruption(cause) ? damagedStore(name, messageOf(cause), cause) : cause
    })
  async function requireIntact(): Promise<void> {
    const [problem] = kind === 'sqlite' ? await findCorruption(db, 'quick_check') : []
    if (problem !== undefined) throw damagedStore(name, problem)
  }
  return {
    kind,
    read: createRepositories(db, { account: () => undefined }),
    write,
    onCommit,
    follow: undefined,
    migrations,
    verify: () => requireIntact().then(migrations),
    migrate: () => requireIntact().then(() => migrate(db, name)),
    diskSpace: () => undefined,
    keepReserve: async () => undefined,
    async ping() {
      await sql`select 1`.execute(db)
    },
    async version() {
      const text =
        kind === 'sqlite'
          ? sql<string>`'SQLite ' || sqlite_version()`
          : sql<string>`'PostgreSQL ' || current_setting('server_version')`
      return (await db.selectNoFrom(text.as('version')).executeTakeFirstOrThrow()).version
    },
    async copyTo() {
      throw new StoreError('unusable', 'a PostgreSQL store must be backed up with PostgreSQL’s own tools', {
        hint: 'Use pg_dump.',
      })
    },
    integrity: async () => (kind === 'sqlite' ? await findCorruption(db, 'integrity_check') : []),
    close: () => db.destroy(),
  }
}

/** Runs one of SQLite's checks. The quick one does not compare the indexes with their tables. */
async function findCorruption(
  db: Kysely<Tables>,
  check: 'quick_check' | 'integrity_check',
): Promise<readonly string[]> {
  try {
    const { rows } = await sql<Record<string, string>>`pragma ${sql.raw(check)}`.execute(db)
    const lines = rows.flatMap((row) => row[check]?.split('\n') ?? [])
    // The first line of a report only names the database.
    return lines.filter((line) => line !== 'ok' && !line.startsWith('***'))
  } catch (error) {
    if (!isCorruption(error)) throw error
    return [messageOf(error)]
  }
}

/** A connection error can have a code but no message. */
function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error.message === '' && 'code' in error ? String(error.code) : error.message
}
