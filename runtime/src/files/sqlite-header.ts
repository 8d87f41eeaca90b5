import { open } from 'node:fs/promises'

/** @see sqlite.org/fileformat.html, section 1.3 */
const MAGIC = 'SQLite format 3\0'
const HEADER_BYTES = 100
const APPLICATION_ID_OFFSET = 68

/**
 * Reads a database's `application_id` without SQLite, which would create or replay the write-ahead log even to read.
 * Call it before this process opens the database, because closing a file releases the process's locks on it.
 *
 * @returns 0 if the ID was never set, and undefined if the file is not a readable database
 */
export async function readSqliteApplicationId(path: string): Promise<number | undefined> {
  await using file = await open(path, 'r').catch(() => undefined)
  const header = Buffer.alloc(HEADER_BYTES)
  await file?.read(header, 0, HEADER_BYTES, 0).catch(() => undefined)
  return header.toString('latin1', 0, MAGIC.length) === MAGIC ? header.readInt32BE(APPLICATION_ID_OFFSET) : undefined
}
