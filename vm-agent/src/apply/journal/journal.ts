import { randomBytes } from 'node:crypto'
import { closeSync, ftruncateSync, openSync, writeFileSync } from 'node:fs'
import { mkdir, readFile, rename, rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { ApplyError, toApplyError } from '../apply-error.ts'
import { syncContent, syncPath } from '../filesystem/fsync.ts'
import { decodeLog, encodeRecord, type JournalRecord } from './journal-record.ts'

/**
 * A point `before` or `after` writing a record, changing the machine or closing the transaction. Crash tests kill the
 * process at these points.
 */
export interface JournalStep {
  readonly when: 'before' | 'after'
  readonly what: 'begin' | 'intent' | 'change' | 'effect' | 'done' | 'state' | 'commit' | 'undo' | 'remove'
}

/** Called before and after each step. */
export type OnJournalStep = (step: JournalStep) => void

/** A transaction as found on disk. */
export interface StoredTransaction {
  readonly directory: string
  readonly records: readonly JournalRecord[]
  /** `committed`: only its removal was interrupted. `open`: its changes must be rolled back. */
  readonly state: 'open' | 'committed'
  /** A record in the middle cannot be read. */
  readonly isDamaged: boolean
}

/** The log of a transaction that is being written. */
export interface TransactionLog {
  readonly directory: string
  /** Appends records; with `isDurable` they are on disk when this resolves. */
  append(records: readonly JournalRecord[], isDurable: boolean): Promise<void>
  /** Idempotent. */
  close(): Promise<void>
}

const TRASH = 'trash-'
const NAME = /^t(\d{8})$/

/** The undo logs in a state directory. A transaction exists only during an apply, or after a crash. */
export interface Journal {
  /** Oldest first. Reads only. */
  list(): Promise<readonly StoredTransaction[]>
  begin(): Promise<TransactionLog>
  /** Deletes a transaction atomically. */
  remove(directory: string): Promise<void>
  /** Moves aside a transaction that could not be rolled back, for manual inspection. @returns its new path */
  setAside(directory: string): Promise<string>
  /** Deletes leftovers of transactions whose removal a crash interrupted. */
  clearTrash(): Promise<void>
}

/** Opens the journal in `stateDirectory`. Directories (0700) and files (0600) are created on first use. */
export function createJournal(stateDirectory: string): Journal {
  const base = join(stateDirectory, 'journal')
  const stored = () =>
    namesIn(base).catch((error: unknown) => {
      throw toApplyError(error, base, 'read')
    })
  return {
    async list() {
      const names = (await stored()).filter((name) => NAME.test(name)).sort()
      return Promise.all(names.map((name) => readTransaction(join(base, name))))
    },
    async begin() {
      const numbers = (await stored()).map((name) => Number(NAME.exec(name)?.[1] ?? 0))
      const name = `t${String(Math.max(0, ...numbers) + 1).padStart(8, '0')}`
      const directory = join(base, name)
      try {
        await mkdir(base, { recursive: true, mode: 0o700 })
        await mkdir(directory, { mode: 0o700 })
        const log = await openLog(directory)
        await syncPath(base)
        return log
      } catch (error) {
        throw toApplyError(error, directory, 'made')
      }
    },
    async remove(directory) {
      const trash = join(base, `${TRASH}${randomBytes(6).toString('hex')}`)
      try {
        await rename(directory, trash)
        await syncPath(base)
        await rm(trash, { recursive: true, force: true })
      } catch (error) {
        throw toApplyError(error, directory, 'removed')
      }
    },
    async setAside(directory) {
      const location = join(base, `kept-${basename(directory)}-${randomBytes(3).toString('hex')}`)
      try {
        await rename(directory, location)
        await syncPath(base)
        return location
      } catch (error) {
        throw toApplyError(error, directory, 'moved aside')
      }
    },
    async clearTrash() {
      for (const name of await stored()) {
        if (name.startsWith(TRASH)) await rm(join(base, name), { recursive: true, force: true })
      }
    },
  }
}

async function readTransaction(directory: string): Promise<StoredTransaction> {
  const path = join(directory, 'log')
  try {
    const { records, isDamaged } = decodeLog(await readLog(path), path)
    return { directory, records, isDamaged, state: records.at(-1)?.type === 'commit' ? 'committed' : 'open' }
  } catch (error) {
    throw toApplyError(error, path, 'read')
  }
}

async function readLog(path: string): Promise<string> {
  try {
    return await readFile(path, 'utf8')
  } catch (error) {
    // The process died between creating the directory and its log, so nothing was changed.
    if (systemCode(error) === 'ENOENT') return ''
    throw new ApplyError('journal-damaged', `${path} cannot be read`, {
      cause: error,
      hint: `Check ${path}; the interrupted apply cannot be rolled back without it.`,
    })
  }
}

/** Replaces a closed file descriptor, whose number may have been reused. */
const CLOSED = -1

async function openLog(directory: string): Promise<TransactionLog> {
  const path = join(directory, 'log')
  let file = openSync(path, 'ax', 0o600)
  await syncPath(directory)
  let length = 0
  return {
    directory,
    async append(records, isDurable) {
      const bytes = Buffer.from(records.map(encodeRecord).join(''))
      try {
        writeFileSync(file, bytes)
        if (isDurable) await syncContent(file)
        length += bytes.byteLength
      } catch (error) {
        // A partial record would corrupt the next one. If truncating fails too, the checksum detects it.
        truncateIfPossible(file, length)
        throw toApplyError(error, path, 'written')
      }
    },
    async close() {
      if (file !== CLOSED) closeSync(file)
      file = CLOSED
    },
  }
}

function truncateIfPossible(file: number, length: number): void {
  try {
    ftruncateSync(file, length)
  } catch {
    // The caller reports the original error.
  }
}
