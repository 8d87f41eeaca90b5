import { isDeepStrictEqual } from 'node:util'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { VersionNotice } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { EntryNotice } from '@muster/protocol/wire/contexts/entry-notices.ts'
import { Type } from 'typebox'
import type { Journal } from '../journal/journal.ts'

/** Notices from the coordinator about the context versions in use here. Machines show them on their consoles. */
export interface ContextNotices {
  of(id: string | undefined, version: number): EntryNotice | undefined
  /** All notices. The array keeps its identity until they change. */
  all(): readonly VersionNotice[]
  /** Replaces the notices. @returns whether they changed */
  apply(notices: readonly VersionNotice[]): boolean
}

const JOURNAL_KEY = 'context-notices'
const StoredNotices = Type.Array(VersionNotice)

/**
 * Loads the notices from the journal. They are persisted because assignments include them: otherwise every machine
 * would lose its notices when the agent restarts, and get them back at the next sync with the coordinator.
 */
export function openContextNotices(journal: Pick<Journal, 'getEntry' | 'setEntry'>): ContextNotices {
  let notices: readonly VersionNotice[] =
    decodeJson(StoredNotices, JSON.stringify(journal.getEntry(JOURNAL_KEY) ?? [])) ?? []
  return {
    of(id, version) {
      const storedNotice = notices.find((item) => item.id === id && item.version === version)
      if (storedNotice === undefined) return undefined
      const { id: _id, version: _version, ...notice } = storedNotice
      return notice
    },
    all: () => notices,
    apply(next) {
      if (isDeepStrictEqual(next, notices)) return false
      notices = next
      journal.setEntry(JOURNAL_KEY, next)
      return true
    },
  }
}
