import { accessSync, constants, statSync, truncateSync, writeFileSync } from 'node:fs'
import { type Clock, systemClock } from '../time/clock.ts'
import { systemCode } from './system-error.ts'

const SQLITE_BUSY = 5
const POLL_MS = 100

/**
 * Takes an exclusive lock on a file, which is created empty. The system releases the lock however the process exits,
 * and also when the process closes any handle of that file, so nothing else may open it. SQLite is Node's only way to
 * the system's file locks.
 *
 * @returns the lock, or undefined if it is taken, whether by this process or another
 * @throws system errors, if the file cannot be written
 */
export function tryFileLock(path: string): Disposable | undefined {
  prepareFile(path)
  // Loaded on demand, since most runs take no lock.
  const database = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(path)
  try {
    database.exec('PRAGMA journal_mode = MEMORY; BEGIN IMMEDIATE')
    return { [Symbol.dispose]: () => database[Symbol.dispose]() }
  } catch (error) {
    database.close()
    if ((error as { readonly errcode?: number }).errcode === SQLITE_BUSY) return undefined
    throw error
  }
}

/** Like `tryFileLock`, but waits for the lock. `onWait` is called once if it is taken. @throws the signal's reason */
export async function waitForFileLock(
  path: string,
  options: { readonly clock?: Clock; readonly signal?: AbortSignal | undefined; readonly onWait?: () => void } = {},
): Promise<Disposable> {
  const { clock = systemClock, signal, onWait } = options
  let lock = tryFileLock(path)
  if (lock === undefined) onWait?.()
  while (lock === undefined) {
    await clock.sleep(POLL_MS, signal)
    lock = tryFileLock(path)
  }
  return lock
}

/** SQLite would hide the reason for a failure, and refuse a file that somebody has written to. */
function prepareFile(path: string): void {
  try {
    writeFileSync(path, '', { flag: 'wx', mode: 0o600 })
  } catch (error) {
    if (systemCode(error) !== 'EEXIST') throw error
    accessSync(path, constants.W_OK)
    if (statSync(path).size > 0) truncateSync(path)
  }
}
