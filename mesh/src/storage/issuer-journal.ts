import { constants } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { checkStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import { decodeLines, encodeLine } from '@muster/runtime/files/checked-lines.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import { compactEntries, type TokenEntry, tokenTableOf } from '../trust/join-token.ts'
import { ClusterId, Counter, Label, PeerIdText, ROLES } from '../trust/schemas.ts'
import type { IssuerJournal } from '../trust/token-registry.ts'
import { readPrivateFile, withStorageErrors, writePrivateFile } from './private-file.ts'
import { damaged, StorageError } from './storage-error.ts'

/** Maximum journal size, about 150,000 lines. Beyond it, no tokens are issued until members leave. */
const MAX_JOURNAL_BYTES = 64 * 1024 * 1024
/** Journals of up to this many lines are not compacted. */
export const MIN_LINES_TO_COMPACT = 1000
/** Retention of expired tokens, so that a clock that is temporarily ahead does not invalidate valid ones. */
const KEEP_EXPIRED_MS = 24 * 60 * 60_000
const RECOVERY =
  'Stop any other program that writes to it, then restore it from a backup; otherwise used join tokens would become valid again. If you have no backup, delete the file and all machines that are still booting.'

/** Dependencies of `createIssuerJournal`. */
export interface IssuerJournalDeps {
  readonly clock: Pick<Clock, 'now'>
  readonly log: Log
}

/** State of the file after the last successful call. */
interface FileState {
  readonly bytes: number
  readonly lines: number
  /** Number of lines at which the journal is compacted. */
  readonly rewriteAt: number
}

/**
 * Creates the journal of an issuer in a file with a checksum for each line. A line is durable when its `append`
 * resolves. An incomplete last line, left by a crash or a full disk, is cut off. The journal is compacted when it has
 * doubled since the last time.
 *
 * `load` and `append` throw `StorageError`: damaged - a line other than the last has changed, or another program writes
 * the file; unusable.
 */
export function createIssuerJournal(path: string, deps: IssuerJournalDeps): IssuerJournal {
  const mutex = createMutex()
  /** Undefined before the first `load` and after a failed write, which may have left an incomplete line. */
  let fileState: FileState | undefined
  /** A failed write may look complete without being on disk, so the file is rewritten. */
  let isSuspect = false

  const reopen = async () => {
    fileState = undefined
    const { entries, text, isWhole } = await readJournal(path)
    if (!isWhole || isSuspect) await writePrivateFile(path, text)
    isSuspect = false
    const found = { bytes: Buffer.byteLength(text), lines: entries.length, rewriteAt: MIN_LINES_TO_COMPACT }
    fileState = found
    return { entries, fileState: found }
  }
  const compact = async (): Promise<FileState> => {
    const { entries } = await readJournal(path)
    const needed = compactEntries(tokenTableOf(entries), deps.clock.now() - KEEP_EXPIRED_MS)
    const text = encodeAll(needed)
    await writePrivateFile(path, text)
    const rewriteAt = Math.max(MIN_LINES_TO_COMPACT, 2 * needed.length)
    return { bytes: Buffer.byteLength(text), lines: needed.length, rewriteAt }
  }
  const compactIfWorthwhile = async (known: FileState): Promise<FileState> => {
    if (known.lines < known.rewriteAt) return known
    try {
      return await compact()
    } catch (error) {
      if (error instanceof StorageError && error.code === 'damaged') throw error
      deps.log.warn({ error, path }, 'cannot compact the join token journal; it will keep growing')
      return { ...(await reopen()).fileState, rewriteAt: 2 * known.lines }
    }
  }
  const append = async (entry: TokenEntry) => {
    const known = await compactIfWorthwhile(fileState ?? (await reopen()).fileState)
    const line = Buffer.from(encodeLine(entry))
    fileState = undefined
    isSuspect = true
    await withStorageErrors(path, 'written', () => appendSynced(path, line, known.bytes))
    isSuspect = false
    fileState = { ...known, bytes: known.bytes + line.length, lines: known.lines + 1 }
  }

  return {
    load: () => mutex(async () => (await reopen()).entries),
    append: (entry) => mutex(() => append(entry)),
  }
}

interface ReadJournal {
  readonly entries: readonly TokenEntry[]
  /** Content that the file should have. */
  readonly text: string
  /** Whether the file has exactly this content. */
  readonly isWhole: boolean
}

async function readJournal(path: string): Promise<ReadJournal> {
  const bytes = await readPrivateFile(path, MAX_JOURNAL_BYTES)
  const found = Buffer.from(bytes ?? []).toString('utf8')
  const { values, isDamaged } = decodeLines(found)
  const entries = values.map((value) => decodeTokenEntry(value, path))
  if (isDamaged) throw damagedJournal(path, 'a line has the wrong checksum')
  const text = encodeAll(entries)
  return { entries, text, isWhole: bytes !== undefined && text === found }
}

function encodeAll(entries: readonly TokenEntry[]): string {
  return entries.map(encodeLine).join('')
}

async function appendSynced(path: string, line: Uint8Array, expectedBytes: number): Promise<void> {
  const file = await open(path, constants.O_WRONLY | constants.O_APPEND | constants.O_NOFOLLOW)
  try {
    await assertLength(file, path, expectedBytes)
    if (expectedBytes + line.length > MAX_JOURNAL_BYTES) {
      throw new StorageError('unusable', `${path} is full`, {
        hint: 'Remove members of this cluster that are no longer needed.',
      })
    }
    await file.appendFile(line)
    await file.datasync()
  } finally {
    await file.close()
  }
}

async function assertLength(file: FileHandle, path: string, expectedBytes: number): Promise<void> {
  const { size } = await file.stat()
  if (size !== expectedBytes) throw damagedJournal(path, 'another program is writing to it')
}

function damagedJournal(path: string, problem: string): StorageError {
  return damaged(path, problem, RECOVERY)
}

const Hash = Type.String({ pattern: '^[0-9a-f]{64}$' })
const Time = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })
const Token = Type.Object({
  hash: Hash,
  cluster: ClusterId,
  role: Type.Enum([...ROLES]),
  slot: Type.Object({ service: Label, cloud: Label, slot: Counter, generation: Counter }),
  expiresAt: Time,
})
const Entry = Type.Union([
  Type.Object({ type: Type.Literal('issued'), token: Token }),
  Type.Object({ type: Type.Literal('voided'), hash: Hash }),
  Type.Object({ type: Type.Literal('used'), hash: Hash, peer: PeerIdText, usedAt: Time }),
])

const FORMAT = storedFormat('mesh/issuer-journal', Entry, { recovery: RECOVERY })

/** Validates one line of the journal. @throws {StoredDataError} */
export function decodeTokenEntry(value: unknown, path: string): TokenEntry {
  return checkStored(FORMAT, value, path)
}
