import type { Journal } from '../../src/journal/journal.ts'

/** The key-value entries of a journal, in memory. */
export function createMemoryEntries(): Pick<Journal, 'getEntry' | 'entryKeys' | 'setEntry' | 'deleteEntry'> {
  const entries = new Map<string, unknown>()
  return {
    getEntry: (name) => entries.get(name),
    entryKeys: (prefix) => [...entries.keys()].filter((name) => name.startsWith(prefix)),
    setEntry: (name, value) => void entries.set(name, value),
    deleteEntry: (name) => void entries.delete(name),
  }
}
