import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { tryFileLock } from '@muster/runtime/files/file-lock.ts'
import { StoreError } from '../store-error.ts'

const LOCK_FILE = 'serving.lock'

/** Whether a coordinator has ever served from a data folder, which then had a database. */
export function hasServed(folder: string): boolean {
  return existsSync(join(folder, LOCK_FILE))
}

/**
 * Locks a data folder so that only this process serves from it. Two processes on SQLite would miss each other's
 * changes, and their long polls would not wake up. Other CLI commands do not take the lock.
 *
 * @throws {StoreError} in-use
 */
export function lockForServing(folder: string): Disposable {
  const lock = tryFileLock(join(folder, LOCK_FILE))
  if (lock !== undefined) return lock
  throw new StoreError('in-use', `another coordinator is already using ${folder}`, {
    hint: 'Stop it first, or choose another folder with --data. Multiple coordinators require PostgreSQL.',
  })
}
