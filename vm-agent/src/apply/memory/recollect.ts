import { join } from 'node:path'
import type { ContextReference } from '@muster/protocol/wire/machines.ts'
import type { ApplyDeps } from '../apply-report.ts'
import type { Journal } from '../journal.ts'
import { type RunLedger, readLedger } from '../run-ledger.ts'
import { readStateText } from '../state-text.ts'
import { createKeptContents, createPreviewContents, removeUnnamedContents } from './kept-contents.ts'
import { decodeMemory, type MachineMemory, MEMORY_FILE } from './machine-memory.ts'
import { createMemoryDraft, type MemoryDraft } from './memory-draft.ts'

/** Knowledge of a machine from earlier applies. */
export interface Recollection {
  readonly ledger: RunLedger
  readonly memory: MemoryDraft
}

/** Reads it for one apply. For a dry run nothing will be kept. @throws {ApplyError} */
export async function recollect(
  { stateDirectory, random }: Pick<ApplyDeps, 'stateDirectory' | 'random'>,
  { isPreview }: { readonly isPreview: boolean },
): Promise<Recollection> {
  const contents = isPreview ? createPreviewContents(stateDirectory) : createKeptContents(stateDirectory)
  const memory = createMemoryDraft(await readMemory(stateDirectory), contents, random)
  return { ledger: await readLedger(stateDirectory), memory }
}

/** The context that the machine has now. @throws {ApplyError} */
export async function readPresentContext(stateDirectory: string): Promise<ContextReference | undefined> {
  return (await readMemory(stateDirectory))?.context ?? undefined
}

/** Removes kept contents that neither the memory nor an undo of the last apply needs. @throws {ApplyError} */
export async function removeUnneededContents(stateDirectory: string, journal: Journal): Promise<void> {
  const undone = (await journal.list()).flatMap(({ records }) =>
    records.flatMap((record) => (record.type === 'state' && record.name === MEMORY_FILE ? (record.before ?? []) : [])),
  )
  const present = (await readStateText(join(stateDirectory, MEMORY_FILE))) ?? ''
  removeUnnamedContents(stateDirectory, [present, ...undone])
}

async function readMemory(stateDirectory: string): Promise<MachineMemory | undefined> {
  return decodeMemory(await readStateText(join(stateDirectory, MEMORY_FILE)))
}
