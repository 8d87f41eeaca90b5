import type { Immutable } from '@muster/protocol/stored/immutable.ts'
import { cacheFormat, decodeStored, type StoredFormat, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import type { Static, TSchema } from 'typebox'
import type { Journal } from './journal.ts'
import { JOURNAL_RECOVERY } from './journal-error.ts'

/** One value in the journal. Reading one that does not match its schema throws `StoredDataError`, except in a cache. */
export interface JournalEntry<T> {
  get(journal: Pick<Journal, 'getEntry'>): T | undefined
  set(journal: Pick<Journal, 'setEntry'>, value: Immutable<T>): void
}

/** Like `JournalEntry`, with one value for each ID. */
export interface JournalEntries<T> {
  get(journal: Pick<Journal, 'getEntry'>, id: string): T | undefined
  set(journal: Pick<Journal, 'setEntry'>, id: string, value: Immutable<T>): void
  delete(journal: Pick<Journal, 'deleteEntry'>, id: string): void
  ids(journal: Pick<Journal, 'entryKeys'>): readonly string[]
  /** A copy of all values. */
  all(journal: Pick<Journal, 'getEntry' | 'entryKeys'>): Map<string, T>
}

interface EntryOptions {
  /** Whether the agent learns the value again, so that an unreadable one may count as absent. */
  readonly isCache?: boolean
}

/** Reads all values of each declaration. */
const readers: ((journal: Journal) => unknown)[] = []

/**
 * Reads every declared entry, so that an agent refuses an unreadable one before it acts on any other.
 * @throws {StoredDataError}
 */
export function checkEntries(journal: Journal): void {
  for (const read of readers) read(journal)
}

/** Declares a value that a component keeps in the journal. */
export function defineEntry<S extends TSchema>(
  key: string,
  schema: S,
  options?: EntryOptions,
): JournalEntry<Static<S>> {
  const format = formatOf(key, schema, options)
  const entry: JournalEntry<Static<S>> = {
    get: (journal) => readEntry(journal, key, format),
    set: (journal, value) => journal.setEntry(key, value),
  }
  readers.push(entry.get)
  return entry
}

/** Declares values that a component keeps in the journal, under the keys `NAME ID`. */
export function defineEntries<S extends TSchema>(
  name: string,
  schema: S,
  options?: EntryOptions,
): JournalEntries<Static<S>> {
  const format = formatOf(name, schema, options)
  const prefix = `${name} `
  const entries: JournalEntries<Static<S>> = {
    get: (journal, id) => readEntry(journal, prefix + id, format),
    set: (journal, id, value) => journal.setEntry(prefix + id, value),
    delete: (journal, id) => journal.deleteEntry(prefix + id),
    ids: (journal) => journal.entryKeys(prefix).map((key) => key.slice(prefix.length)),
    all(journal) {
      const values = new Map<string, Static<S>>()
      for (const id of entries.ids(journal)) {
        const value = entries.get(journal, id)
        if (value !== undefined) values.set(id, value)
      }
      return values
    },
  }
  readers.push(entries.all)
  return entries
}

function readEntry<S extends TSchema>(
  journal: Pick<Journal, 'getEntry'>,
  key: string,
  format: StoredFormat<S>,
): Static<S> | undefined {
  const value = journal.getEntry(key) ?? undefined
  return decodeStored(format, value === undefined ? undefined : JSON.stringify(value), `"${key}" in the journal`)
}

function formatOf<S extends TSchema>(key: string, schema: S, { isCache = false }: EntryOptions = {}): StoredFormat<S> {
  const name = `cloud-agent/journal/${key}`
  return isCache ? cacheFormat(name, schema) : storedFormat(name, schema, { recovery: JOURNAL_RECOVERY })
}
