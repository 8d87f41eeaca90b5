import { closeSync, fdatasync, fsync, openSync } from 'node:fs'
import { promisify } from 'node:util'

/*
 * Syncing is the slow part of an apply and the only asynchronous one. Opening, writing and closing small files is
 * faster than handing them to another thread.
 */

/** Makes content and attributes of an open file durable. */
export const syncFile: (file: number) => Promise<void> = promisify(fsync)

/** Makes content (and length) of an open file durable. */
export const syncContent: (file: number) => Promise<void> = promisify(fdatasync)

/** Syncs a host file or directory to disk. */
export async function syncPath(path: string): Promise<void> {
  const file = openSync(path, 'r')
  try {
    await syncFile(file)
  } finally {
    closeSync(file)
  }
}
