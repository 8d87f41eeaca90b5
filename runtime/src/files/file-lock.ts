import { writeFileSync } from 'node:fs'
import { systemCode } from './system-error.ts'

const SQLITE_BUSY = 5

/**
 * Takes an exclusive lock on a file, which is created empty and must not be used for anything else. The system
 * releases the lock however the process exits. Unlike `takeStateLock`, this also works on macOS and Windows: SQLite is
 * Node's only portable way to the system's file locks.
 *
 * @returns the lock, or undefined if it is taken, whether by this process or another
 * @throws system errors, if the file cannot be created
 */
export function tryFileLock(path: string): Disposable | undefined {
  try {
    // SQLite would hide the reason for a failure. An existing file is not opened, because closing it drops its locks.
    writeFileSync(path, '', { flag: 'wx', mode: 0o600 })
  } catch (error) {
    if (systemCode(error) !== 'EEXIST') throw error
  }
  // Loaded on demand, since most runs take no lock.
  const database = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(path)
  try {
    database.exec('PRAGMA journal_mode = MEMORY; BEGIN IMMEDIATE')
    return { [Symbol.dispose]: () => database.close() }
  } catch (error) {
    database.close()
    if ((error as { readonly errcode?: number }).errcode === SQLITE_BUSY) return undefined
    throw error
  }
}
