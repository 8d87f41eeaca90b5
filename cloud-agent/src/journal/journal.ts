import { chmodSync, mkdirSync } from 'node:fs'
import { dirname } from 'node:path'
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import { parseJson } from '@muster/protocol/encoding/json.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { damagedData, newerData } from '@muster/protocol/stored/stored-error.ts'
import { type DurableFormat, decodeStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { type TSchema, Type } from 'typebox'
import { EMPTY_STATE } from '../lifecycle/agent-state.ts'
import type { AgentState } from '../lifecycle/state-types.ts'
import { JOURNAL_RECOVERY, JournalError } from './journal-error.ts'
import { restoreRecord, STATE_FORMATS } from './state-formats.ts'

/** Name of the journal in a cloud's folder. */
export const JOURNAL_FILE = 'journal.db'

/** Schema version. */
const VERSION = 1
/** Default time to wait for the lock. It is short because a running agent never releases it. */
const BUSY_TIMEOUT_MS = 1000

/** The `fact` table holds the key-value entries. */
const TABLES = `
CREATE TABLE IF NOT EXISTS instance_record (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS request (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS generation (slot TEXT PRIMARY KEY, value INTEGER NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS discarded (name TEXT PRIMARY KEY, value INTEGER NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS costs (cluster TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS event (number INTEGER PRIMARY KEY AUTOINCREMENT, value TEXT NOT NULL) STRICT;
CREATE TABLE IF NOT EXISTS fact (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
`

/** The agent's crash-safe state store. Every write is durable by the time the call returns. */
export interface Journal {
  /** Loads the last saved state. @throws {StoredDataError} */
  load(): AgentState
  /**
   * Writes the difference between two states in one transaction.
   *
   * @throws database errors, for example on a full disk
   */
  save(before: AgentState, after: AgentState): void
  /**
   * Stores a record's exact create request, including its join token. Clouds reject a reused idempotency token with a
   * different request.
   */
  saveRequest(record: string, request: string): void
  requestOf(record: string): string | undefined
  /** Stores a JSON value under a key. Other components use these entries through `entries.ts`. */
  setEntry(key: string, value: unknown): void
  getEntry(key: string): unknown
  /** Lists the keys of all entries that start with this prefix. */
  entryKeys(prefix: string): readonly string[]
  deleteEntry(key: string): void
  readonly events: EventStore
  close(): void
}

/** Storage for events, keyed by sequence number. */
export interface EventStore {
  /** All events in ascending order. */
  all(): readonly { readonly number: number; readonly value: unknown }[]
  /** The highest number ever stored, or 0 if there was none. */
  last(): number
  add(number: number, value: unknown): void
  remove(number: number): void
  /** Removes all events up to and including this number. */
  removeTo(number: number): void
}

/**
 * Opens the journal, a SQLite file readable only by its owner, and locks it exclusively.
 *
 * @param busyTimeoutMs - how long to wait for another process to release the lock
 * @throws {JournalError} in-use, unusable; {StoredDataError}
 */
export function openJournal(path: string, busyTimeoutMs = BUSY_TIMEOUT_MS): Journal {
  const database = openDatabase(path, busyTimeoutMs)
  try {
    prepareDatabase(database, path)
    return createJournal(database, path)
  } catch (error) {
    database.close()
    throw error
  }
}

function openDatabase(path: string, timeout: number): DatabaseSync {
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    const database = new DatabaseSync(path, { timeout })
    chmodSync(path, 0o600)
    return database
  } catch (cause) {
    throw new JournalError('unusable', `Cannot open the journal ${path}: ${messageOf(cause)}`, { cause })
  }
}

function prepareDatabase(database: DatabaseSync, path: string): void {
  try {
    database.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL')
    database.exec('BEGIN IMMEDIATE; COMMIT')
    const [check] = database.prepare('PRAGMA quick_check(1)').all()
    if (check?.['quick_check'] !== 'ok') throw new Error(String(check?.['quick_check']))
  } catch (cause) {
    if (/locked|busy/i.test(messageOf(cause))) {
      throw new JournalError('in-use', `Another process has the journal ${path} open`, {
        cause,
        hint: 'Stop the other agent. Two agents sharing one journal would launch duplicate machines.',
      })
    }
    throw damagedData(path, messageOf(cause), JOURNAL_RECOVERY)
  }
  const version = Number(database.prepare('PRAGMA user_version').get()?.['user_version'])
  if (version > VERSION) throw newerData(path)
  database.exec(`BEGIN; ${TABLES} PRAGMA user_version = ${VERSION}; COMMIT`)
}

/** Whoever has declared an entry checks its content: see `entries.ts`. */
const ANY_ENTRY = storedFormat('cloud-agent/journal/entry', Type.Unknown(), { recovery: JOURNAL_RECOVERY })

/** Names a row in messages. */
function locate(name: unknown, path: string): string {
  return `"${name}" in ${path}`
}

function createJournal(database: DatabaseSync, path: string): Journal {
  const write = (table: string, key: string) =>
    database.prepare(
      `INSERT INTO ${table} (${key}, value) VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value`,
    )
  const records = {
    write: write('instance_record', 'name'),
    remove: database.prepare('DELETE FROM instance_record WHERE name = ?'),
  }
  const requests = { write: write('request', 'name'), remove: database.prepare('DELETE FROM request WHERE name = ?') }
  const requestOf = database.prepare('SELECT value FROM request WHERE name = ?')
  const generations = {
    write: write('generation', 'slot'),
    remove: database.prepare('DELETE FROM generation WHERE slot = ?'),
  }
  const discarded = {
    write: write('discarded', 'name'),
    remove: database.prepare('DELETE FROM discarded WHERE name = ?'),
  }
  const costs = { write: write('costs', 'cluster'), remove: database.prepare('DELETE FROM costs WHERE cluster = ?') }
  const entries = { write: write('fact', 'name'), read: database.prepare('SELECT value FROM fact WHERE name = ?') }
  const entryKeys = database.prepare('SELECT name FROM fact WHERE substr(name, 1, length(?1)) = ?1 ORDER BY name')
  const deleteEntry = database.prepare('DELETE FROM fact WHERE name = ?')
  const readEntry = (name: string) => entries.read.get(name)?.['value']?.toString()
  return {
    load: () => readState(database, path, readEntry),
    save(before, after) {
      if (before === after) return
      inTransaction(database, () => {
        saveChanged(before.records, after.records, {
          write: (name, record) => void records.write.run(name, JSON.stringify(record)),
          remove(name) {
            records.remove.run(name)
            requests.remove.run(name)
          },
        })
        saveChanged(before.generations, after.generations, {
          write: (slot, generation) => void generations.write.run(slot, generation),
          remove: (slot) => void generations.remove.run(slot),
        })
        saveChanged(before.discarded, after.discarded, {
          write: (name, at) => void discarded.write.run(name, Math.round(at)),
          remove: (name) => void discarded.remove.run(name),
        })
        saveChanged(before.costs, after.costs, {
          write: (cluster, days) => void costs.write.run(cluster, JSON.stringify(days)),
          remove: (cluster) => void costs.remove.run(cluster),
        })
        saveStateEntries(entries.write, before, after)
      })
    },
    saveRequest: (record, request) => void requests.write.run(record, request),
    requestOf: (record) => requestOf.get(record)?.['value'] as string | undefined,
    setEntry: (name, value) => void entries.write.run(name, JSON.stringify(value ?? null)),
    getEntry: (name) => decodeStored(ANY_ENTRY, readEntry(name), locate(name, path)),
    entryKeys: (prefix) => entryKeys.all(prefix).map(({ name }) => String(name)),
    deleteEntry: (name) => void deleteEntry.run(name),
    events: createEventStore(database),
    close: () => database.close(),
  }
}

function createEventStore(database: DatabaseSync): EventStore {
  const all = database.prepare('SELECT number, value FROM event ORDER BY number')
  const last = database.prepare("SELECT seq FROM sqlite_sequence WHERE name = 'event'")
  const add = database.prepare('INSERT INTO event (number, value) VALUES (?, ?)')
  const remove = database.prepare('DELETE FROM event WHERE number = ?')
  const removeTo = database.prepare('DELETE FROM event WHERE number <= ?')
  return {
    all: () => all.all().map(({ number, value }) => ({ number: Number(number), value: parseJson(String(value)) })),
    last: () => Number(last.get()?.['seq'] ?? 0),
    add: (number, value) => void add.run(number, JSON.stringify(value)),
    remove: (number) => void remove.run(number),
    removeTo: (number) => void removeTo.run(number),
  }
}

/** Writes the difference between two maps, comparing values by identity. */
function saveChanged<T>(
  before: ReadonlyMap<string, T>,
  after: ReadonlyMap<string, T>,
  { write, remove }: { readonly write: (key: string, value: T) => void; readonly remove: (key: string) => void },
): void {
  if (before === after) return
  for (const [key, value] of after) if (before.get(key) !== value) write(key, value)
  for (const key of before.keys()) if (!after.has(key)) remove(key)
}

function saveStateEntries(write: StatementSync, before: AgentState, after: AgentState): void {
  // `deployed` is the stored name of `managedClusterTags`.
  if (before.managedClusterTags !== after.managedClusterTags)
    write.run('deployed', JSON.stringify([...after.managedClusterTags]))
  if (before.orphans !== after.orphans)
    write.run('orphans', JSON.stringify(after.orphans === undefined ? null : [...after.orphans]))
  if (before.backoffs !== after.backoffs) write.run('backoffs', JSON.stringify([...after.backoffs]))
  if (before.spending !== after.spending) write.run('spending', JSON.stringify([...after.spending]))
  if (before.account !== after.account) write.run('account', JSON.stringify(after.account ?? null))
  if (before.alarm !== after.alarm) write.run('alarm', JSON.stringify(after.alarm ?? null))
}

function readState(database: DatabaseSync, path: string, readEntry: (name: string) => string | undefined): AgentState {
  const getEntry = <S extends TSchema>(name: string, format: DurableFormat<S>) =>
    decodeStored(format, readEntry(name), locate(name, path))
  const rowsOf = <S extends TSchema>(query: string, format: DurableFormat<S>) =>
    database
      .prepare(query)
      .all()
      .map(({ name, value }) => [String(name), decodeStored(format, String(value), locate(name, path))] as const)
  const records = rowsOf('SELECT name, value FROM instance_record ORDER BY name', STATE_FORMATS.record)
  const generationRows = database.prepare('SELECT slot, value FROM generation').all()
  const discardedRows = database.prepare('SELECT name, value FROM discarded ORDER BY value').all()
  const orphans = getEntry('orphans', STATE_FORMATS.orphans)?.map(([cluster, found]) => {
    const machines = found.machines.map((machine) => ({ createdAt: undefined, ...machine }))
    return [cluster, { ...found, machines }] as const
  })
  const backoffs = getEntry('backoffs', STATE_FORMATS.backoffs) ?? []
  const account = getEntry('account', STATE_FORMATS.account) ?? undefined
  return {
    ...EMPTY_STATE,
    records: new Map(records.map(([name, record]) => [name, restoreRecord(record)])),
    generations: new Map(generationRows.map(({ slot, value }) => [String(slot), Number(value)])),
    discarded: new Map(discardedRows.map(({ name, value }) => [String(name), Number(value)])),
    managedClusterTags: new Set(getEntry('deployed', STATE_FORMATS.deployed)),
    orphans: orphans && new Map(orphans),
    backoffs: new Map(backoffs.map(([scope, backoff]) => [scope, { ...backoff, until: backoff.until ?? Infinity }])),
    spending: new Map(getEntry('spending', STATE_FORMATS.spending)),
    costs: new Map(rowsOf('SELECT cluster AS name, value FROM costs', STATE_FORMATS.costs)),
    account: account && { region: undefined, ...account },
    alarm: getEntry('alarm', STATE_FORMATS.alarm) ?? undefined,
  }
}

function inTransaction(database: DatabaseSync, write: () => void): void {
  database.exec('BEGIN IMMEDIATE')
  try {
    write()
    database.exec('COMMIT')
  } catch (error) {
    if (database.isTransaction) database.exec('ROLLBACK')
    throw error
  }
}
