import { join } from 'node:path'
import SqliteDatabase from 'better-sqlite3'
import { StoreError } from '../store-error.ts'
import { createPrivateFile } from './private-file.ts'

const FILE = 'serving.lock'

/**
 * Locks a data folder so that only this process serves from it. Two processes on SQLite would miss each other's
 * changes, and their long polls would not wake up.
 *
 * The lock is held on an empty database, so the kernel releases it however the process ends. Other CLI commands do not
 * take it.
 *
 * @returns a function that releases the lock
 * @throws {StoreError} in-use
 */
export async function lockForServing(folder: string): Promise<() => void> {
  const file = join(folder, FILE)
  await createPrivateFile(file)
  const database = new SqliteDatabase(file, { timeout: 0 })
  try {
    database.exec('begin exclusive')
  } catch (cause) {
    database.close()
    if (!(cause instanceof SqliteDatabase.SqliteError) || !cause.code.startsWith('SQLITE_BUSY')) throw cause
    throw new StoreError('in-use', `another coordinator is already using ${folder}`, {
      cause,
      hint: 'Stop it first, or choose another folder with --data. Multiple coordinators require PostgreSQL.',
    })
  }
  return () => void database.close()
}
