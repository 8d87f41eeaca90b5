import { chmodSync, mkdirSync } from 'node:fs'
import { dirname } from 'node:path'
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import type { DayCosts } from '@muster/protocol/wire/costs.ts'
import { messageOf } from '@muster/runtime/logging/message-of.ts'
import type { Backoff, BackoffScope } from '../places/backoffs.ts'
import type { FormerCluster } from '../places/former-machines.ts'
import { EMPTY_LEDGER, type Ledger } from '../places/ledger.ts'
import type { Place } from '../places/place.ts'
import type { Spending } from '../places/spending.ts'
import { JournalError } from './journal-error.ts'

/** Version of the tables. */
const VERSION = 1
/** An agent keeps the journal, so waiting for one is in vain. */
const BUSY_LIMIT_MS = 1000

const TABLES = `
CREATE TABLE IF NOT EXISTS place (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS request (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS generation (slot TEXT PRIMARY KEY, value INTEGER NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS costs (cluster TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS event (number INTEGER PRIMARY KEY AUTOINCREMENT, value TEXT NOT NULL) STRICT;
CREATE TABLE IF NOT EXISTS fact (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID;
`

/** What an agent must know after it was killed at any moment. Every write is on the disk when the call returns. */
export interface Journal {
  /** The ledger as it was saved last. @throws {JournalError} damaged */
  load(): Ledger
  /** Writes what differs, all or nothing. @throws the error of the database, for example when the disk is full */
  save(before: Ledger, after: Ledger): void
  /** The exact request for a place: clouds refuse the same token with other bytes. Holds a join token. */
  saveRequest(place: string, request: string): void
  requestOf(place: string): string | undefined
  /** Facts of other parts of the agent, as JSON, by name. */
  saveFact(name: string, value: unknown): void
  factOf(name: string): unknown
  /** Names of facts that begin alike. */
  factNames(prefix: string): readonly string[]
  removeFact(name: string): void
  readonly events: EventStore
  close(): void
}

/** Numbered values. */
export interface EventStore {
  /** In order. */
  all(): readonly { readonly number: number; readonly value: unknown }[]
  /** The highest number that there ever was; 0 before the first. */
  last(): number
  add(number: number, value: unknown): void
  remove(number: number): void
  /** Removes all up to this number. */
  removeTo(number: number): void
}

/**
 * Opens the journal, a SQLite file that only its owner reads. One process has it at a time.
 *
 * @param busyLimitMs - how long to wait for another process that has it
 * @throws {JournalError} damaged, in-use, newer, unusable
 */
export function openJournal(path: string, busyLimitMs = BUSY_LIMIT_MS): Journal {
  const database = openDatabase(path, busyLimitMs)
  try {
    prepareDatabase(database, path)
    return createJournal(database)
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
        hint: 'Stop the other agent: two agents with one journal would make machines twice.',
      })
    }
    throw damaged(path, cause)
  }
  const version = Number(database.prepare('PRAGMA user_version').get()?.['user_version'])
  if (version > VERSION) {
    const hint = 'Install that version again; it will not be read by this one.'
    throw new JournalError('newer', `The journal ${path} was written by a newer version`, { hint })
  }
  database.exec(`BEGIN; ${TABLES} PRAGMA user_version = ${VERSION}; COMMIT`)
}

function createJournal(database: DatabaseSync): Journal {
  const write = (table: string, key: string) =>
    database.prepare(
      `INSERT INTO ${table} (${key}, value) VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value`,
    )
  const places = { write: write('place', 'name'), remove: database.prepare('DELETE FROM place WHERE name = ?') }
  const requests = { write: write('request', 'name'), remove: database.prepare('DELETE FROM request WHERE name = ?') }
  const requestOf = database.prepare('SELECT value FROM request WHERE name = ?')
  const generations = {
    write: write('generation', 'slot'),
    remove: database.prepare('DELETE FROM generation WHERE slot = ?'),
  }
  const costs = { write: write('costs', 'cluster'), remove: database.prepare('DELETE FROM costs WHERE cluster = ?') }
  const facts = { write: write('fact', 'name'), read: database.prepare('SELECT value FROM fact WHERE name = ?') }
  const factNames = database.prepare('SELECT name FROM fact WHERE substr(name, 1, length(?1)) = ?1 ORDER BY name')
  const removeFact = database.prepare('DELETE FROM fact WHERE name = ?')
  const factOf = (name: string): unknown => parse(facts.read.get(name)?.['value'], name)
  return {
    load: () => readLedger(database, factOf),
    save(before, after) {
      if (before === after) return
      inTransaction(database, () => {
        saveChanged(before.places, after.places, {
          write: (name, place) => void places.write.run(name, JSON.stringify(place)),
          remove(name) {
            places.remove.run(name)
            requests.remove.run(name)
          },
        })
        saveChanged(before.generations, after.generations, {
          write: (slot, generation) => void generations.write.run(slot, generation),
          remove: (slot) => void generations.remove.run(slot),
        })
        saveChanged(before.costs, after.costs, {
          write: (cluster, days) => void costs.write.run(cluster, JSON.stringify(days)),
          remove: (cluster) => void costs.remove.run(cluster),
        })
        saveFacts(facts.write, before, after)
      })
    },
    saveRequest: (place, request) => void requests.write.run(place, request),
    requestOf: (place) => requestOf.get(place)?.['value'] as string | undefined,
    saveFact: (name, value) => void facts.write.run(name, JSON.stringify(value ?? null)),
    factOf,
    factNames: (prefix) => factNames.all(prefix).map(({ name }) => String(name)),
    removeFact: (name) => void removeFact.run(name),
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
    all: () =>
      all.all().map(({ number, value }) => ({ number: Number(number), value: parse(value, `event ${number}`) })),
    last: () => Number(last.get()?.['seq'] ?? 0),
    add: (number, value) => void add.run(number, JSON.stringify(value)),
    remove: (number) => void remove.run(number),
    removeTo: (number) => void removeTo.run(number),
  }
}

/** Entries are compared by identity. */
function saveChanged<T>(
  before: ReadonlyMap<string, T>,
  after: ReadonlyMap<string, T>,
  { write, remove }: { readonly write: (key: string, value: T) => void; readonly remove: (key: string) => void },
): void {
  if (before === after) return
  for (const [key, value] of after) if (before.get(key) !== value) write(key, value)
  for (const key of before.keys()) if (!after.has(key)) remove(key)
}

function saveFacts(write: StatementSync, before: Ledger, after: Ledger): void {
  if (before.deployed !== after.deployed) write.run('deployed', JSON.stringify([...after.deployed]))
  if (before.former !== after.former)
    write.run('former', JSON.stringify(after.former === undefined ? null : [...after.former]))
  if (before.backoffs !== after.backoffs) write.run('backoffs', JSON.stringify([...after.backoffs]))
  if (before.spending !== after.spending) write.run('spending', JSON.stringify([...after.spending]))
  if (before.account !== after.account) write.run('account', JSON.stringify(after.account ?? null))
  if (before.alarm !== after.alarm) write.run('alarm', JSON.stringify(after.alarm ?? null))
}

function readLedger(database: DatabaseSync, factOf: (name: string) => unknown): Ledger {
  const placeRows = database.prepare('SELECT name, value FROM place ORDER BY name').all()
  const generationRows = database.prepare('SELECT slot, value FROM generation').all()
  const costRows = database.prepare('SELECT cluster, value FROM costs').all()
  const former = (factOf('former') ?? null) as readonly (readonly [string, FormerCluster])[] | null
  const backoffs = (factOf('backoffs') ?? []) as readonly (readonly [
    BackoffScope,
    Backoff & { until: number | null },
  ])[]
  return {
    ...EMPTY_LEDGER,
    places: new Map(placeRows.map(({ name, value }) => [String(name), decodePlace(parse(value, String(name)))])),
    generations: new Map(generationRows.map(({ slot, value }) => [String(slot), Number(value)])),
    deployed: new Set((factOf('deployed') ?? []) as readonly string[]),
    // Earlier versions have counted them only: the next list tells which they are.
    former: former?.every(([, { machines }]) => Array.isArray(machines)) === true ? new Map(former) : undefined,
    backoffs: new Map(backoffs.map(([scope, backoff]) => [scope, { ...backoff, until: backoff.until ?? Infinity }])),
    spending: new Map((factOf('spending') ?? []) as readonly (readonly [string, Spending])[]),
    costs: new Map(
      costRows.map(({ cluster, value }) => [String(cluster), parse(value, `costs of ${cluster}`) as DayCosts[]]),
    ),
    account: (factOf('account') ?? undefined) as Ledger['account'],
    alarm: (factOf('alarm') ?? undefined) as Ledger['alarm'],
  }
}

/** JSON has no infinity and no undefined: the one becomes null, the other a key that is missing. */
function decodePlace(value: unknown): Place {
  const place = value as Place & { readonly dueAt: number | null }
  return { ...ABSENT, ...place, dueAt: place.dueAt ?? Infinity }
}

const ABSENT = {
  market: 'ordinary',
  askedAt: undefined,
  instance: undefined,
  reservation: undefined,
  peer: undefined,
  address: undefined,
  ending: undefined,
  maintenance: undefined,
  stoppedSince: undefined,
} as const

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

function parse(text: unknown, name: string): unknown {
  if (text === undefined) return undefined
  try {
    return JSON.parse(String(text))
  } catch (cause) {
    throw damaged(name, cause)
  }
}

function damaged(what: string, cause: unknown): JournalError {
  return new JournalError('damaged', `The journal is damaged at ${what}: ${messageOf(cause)}`, {
    cause,
    hint: 'Put back a copy of it, or look at the machines of this agent in the cloud and start with a new state folder.',
  })
}
