import { join } from 'node:path'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { Timestamp } from '@muster/protocol/wire/common.ts'
import { Type } from 'typebox'
import { readState, writeStateText } from '../apply/state/state-text.ts'

/** Name of the record in the state directory, mode 0600. */
export const USER_DATA_FILE = 'user-data.json'
/** Maximum number of entries, one per instance and context. The oldest is dropped first. */
const MAX_ENTRIES = 16

const Message = Type.String({ maxLength: 2000 })
const Entry = Type.Object({
  /** cloud-init's instance ID; empty if there is none. */
  instance: Type.String({ maxLength: 256 }),
  /** SHA-256 of the user-data context. */
  digest: Type.String({ pattern: '^[0-9a-f]{64}$' }),
  script: Type.Union([Type.Literal('agent'), Type.Literal('cloud-init')]),
  /** `begun` means that the attempt is unfinished or will be retried. So is `partial`, while it is the current context. */
  phase: Type.Enum(['begun', 'applied', 'partial', 'failed']),
  /** Consecutive starts at which the apply did not finish, including the last. */
  tries: Type.Integer({ minimum: 1 }),
  at: Timestamp,
  /** The problem of the last failed attempt. */
  problem: Type.Union([Type.Object({ message: Message, hint: Type.Union([Message, Type.Null()]) }), Type.Null()]),
})
const Stored = Type.Object({ version: Type.Literal(1), entries: Type.Array(Entry, { maxItems: 1000 }) })
const FORMAT = storedFormat('vm-agent/user-data', Stored, {
  recovery:
    'Restore it from a backup, or move it out of the folder. The next start then applies the user-data again, in place of the current context.',
})

/** The outcome of one context of the user-data on one instance. */
export type UserDataEntry = Type.Static<typeof Entry>

/**
 * Reads all entries, newest last.
 * @throws {ApplyError} state-damaged, state-newer, not-permitted
 */
export async function readUserDataEntries(stateDirectory: string): Promise<readonly UserDataEntry[]> {
  return (await readState(join(stateDirectory, USER_DATA_FILE), FORMAT))?.entries ?? []
}

/** The entry of this context on this instance. */
export function entryOf(
  entries: readonly UserDataEntry[],
  key: Pick<UserDataEntry, 'instance' | 'digest'>,
): UserDataEntry | undefined {
  return entries.find(({ instance, digest }) => instance === key.instance && digest === key.digest)
}

/** Saves an entry, replacing any older one for the same context and instance. @throws {ApplyError} */
export async function writeUserDataEntry(stateDirectory: string, entry: UserDataEntry): Promise<void> {
  const before = await readUserDataEntries(stateDirectory)
  const others = before.filter((other) => entryOf([other], entry) === undefined)
  const stored = { version: 1, entries: [...others, entry].slice(-MAX_ENTRIES) }
  await writeStateText(join(stateDirectory, USER_DATA_FILE), `${JSON.stringify(stored, undefined, 2)}\n`)
}
