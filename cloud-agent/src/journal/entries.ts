import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { Static, TSchema } from 'typebox'
import type { Journal } from './journal.ts'

type Immutable<T> = T extends object ? { readonly [Key in keyof T]: Immutable<T[Key]> } : T

/** One value in the journal. A stored value that does not match the schema reads as undefined. */
export interface JournalEntry<T> {
  get(journal: Pick<Journal, 'getEntry'>): T | undefined
  set(journal: Pick<Journal, 'setEntry'>, value: Immutable<T>): void
}

/** Like `JournalEntry`, with one value for each ID. */
export interface JournalEntries<T> {
  get(journal: Pick<Journal, 'getEntry'>, id: string): T | undefined
  set(journal: Pick<Journal, 'setEntry'>, id: string, value: Immutable<T>): void
  delete(journal: Pick<Journal, 'deleteEntry'>, id: string): void
  /** Includes the IDs of values that do not match the schema. */
  ids(journal: Pick<Journal, 'entryKeys'>): readonly string[]
  /** A copy of all valid values. */
  all(journal: Pick<Journal, 'getEntry' | 'entryKeys'>): Map<string, T>
}

/** Declares a value that a component keeps in the journal. */
export function defineEntry<S extends TSchema>(key: string, schema: S): JournalEntry<Static<S>> {
  return {
    get: (journal) => decodeJson(schema, JSON.stringify(journal.getEntry(key) ?? null)) ?? undefined,
    set: (journal, value) => journal.setEntry(key, value),
  }
}

/** Declares values that a component keeps in the journal, under the keys `NAME ID`. */
export function defineEntries<S extends TSchema>(name: string, schema: S): JournalEntries<Static<S>> {
  const prefix = `${name} `
  const entries: JournalEntries<Static<S>> = {
    get: (journal, id) => defineEntry(prefix + id, schema).get(journal),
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
  return entries
}
