import { systemCode } from '@muster/runtime/files/system-error.ts'

/** Names of the SQLite result codes that callers act on. See https://sqlite.org/rescode.html. */
const SQLITE_CODES: Readonly<Record<number, string>> = {
  5: 'SQLITE_BUSY',
  6: 'SQLITE_LOCKED',
  8: 'SQLITE_READONLY',
  10: 'SQLITE_IOERR',
  11: 'SQLITE_CORRUPT',
  13: 'SQLITE_FULL',
  19: 'SQLITE_CONSTRAINT',
  26: 'SQLITE_NOTADB',
  778: 'SQLITE_IOERR_WRITE',
  4874: 'SQLITE_IOERR_SHMSIZE',
}
/** The low byte of an extended result code is its primary code. */
const PRIMARY_CODE_MASK = 0xff

/**
 * Returns the code of an error from SQLite (`SQLITE_FULL`), PostgreSQL (`53100`) or the system (`ENOSPC`), or undefined
 * if it has none. `node:sqlite` gives all of its errors the same `code`, and puts the result code in `errcode`.
 */
export function failureCode(error: unknown): string | undefined {
  if (!(error instanceof Error && 'errcode' in error && typeof error.errcode === 'number')) return systemCode(error)
  return SQLITE_CODES[error.errcode] ?? SQLITE_CODES[error.errcode & PRIMARY_CODE_MASK] ?? systemCode(error)
}

/** Whether an error means that a SQLite file is corrupt, or is no database. */
export function isCorruption(error: unknown): boolean {
  return ['SQLITE_CORRUPT', 'SQLITE_NOTADB'].includes(failureCode(error) ?? '')
}
