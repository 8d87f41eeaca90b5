import { stat } from 'node:fs/promises'
import { rejectStored, type StoredFormat } from '@muster/protocol/stored/stored-format.ts'
import type { Static, TSchema } from 'typebox'
import { replaceFile } from '../files/durable-file.ts'
import { readStoredFile } from '../files/stored-file.ts'
import { systemCode } from '../files/system-error.ts'
import { OperationError } from './operation-error.ts'

/** Maximum file size. Anything larger was not written by this CLI. */
const MAX_FILE_BYTES = 1024 * 1024

/**
 * Reads a JSON file that contains secrets, or returns undefined if it does not exist.
 *
 * @throws {OperationError} bad-credentials-file - other users can read it; {StoredDataError}
 */
export async function readPrivateFile<S extends TSchema>(
  path: string,
  format: StoredFormat<S>,
): Promise<Static<S> | undefined> {
  const info = await stat(path).catch((error: unknown) => {
    if (systemCode(error) === 'ENOENT') return undefined
    throw error
  })
  if (info === undefined) return undefined
  if (isSharedWithOthers(info.mode)) {
    throw new OperationError('bad-credentials-file', `Other users of this machine can read ${path}`, {
      hint: `Run: chmod 600 ${path}`,
    })
  }
  if (info.size > MAX_FILE_BYTES) return rejectStored(format, path, `it has ${info.size} bytes`)
  return readStoredFile(path, format)
}

/** Replaces the file atomically and durably, with mode 0600. */
export async function writePrivateFile(path: string, value: unknown): Promise<void> {
  await replaceFile(path, `${JSON.stringify(value, undefined, 2)}\n`)
}

/** Whether a file's mode gives other users access. Windows reports 0666 for every file, and protects the profile by ACL. */
export function isSharedWithOthers(mode: number, system: NodeJS.Platform = process.platform): boolean {
  return system !== 'win32' && (mode & 0o077) !== 0
}
