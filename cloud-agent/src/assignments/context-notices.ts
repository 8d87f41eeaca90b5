import { isDeepStrictEqual } from 'node:util'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { VersionNotice } from '@muster/protocol/wire/cloud-agents.ts'
import type { EntryNotice } from '@muster/protocol/wire/entry-notices.ts'
import { Type } from 'typebox'
import type { Journal } from '../journal/journal.ts'

/** What the coordinator has said about contexts that machines have here, for their consoles. */
export interface ContextNotices {
  of(id: string | undefined, version: number): EntryNotice | undefined
  /** All of them, the same list until something changes. */
  all(): readonly VersionNotice[]
  /** @returns whether they differ from those before */
  take(notices: readonly VersionNotice[]): boolean
}

const FACT = 'context-notices'
const Stored = Type.Array(VersionNotice)

/** The notices in the journal. Forgotten at a restart, they would send all machines their contexts anew, twice. */
export function openContextNotices(journal: Pick<Journal, 'factOf' | 'saveFact'>): ContextNotices {
  let notices: readonly VersionNotice[] = decodeJson(Stored, JSON.stringify(journal.factOf(FACT) ?? [])) ?? []
  return {
    of(id, version) {
      const found = notices.find((one) => one.id === id && one.version === version)
      if (found === undefined) return undefined
      const { id: _id, version: _version, ...notice } = found
      return notice
    },
    all: () => notices,
    take(next) {
      if (isDeepStrictEqual(next, notices)) return false
      notices = next
      journal.saveFact(FACT, next)
      return true
    },
  }
}
