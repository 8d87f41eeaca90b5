import { readFile } from 'node:fs/promises'
import { decodeStored, type StoredFormat } from '@muster/protocol/stored/stored-format.ts'
import type { Static, TSchema } from 'typebox'
import { systemCode } from './system-error.ts'

/** Reads a JSON file that Muster has stored; undefined if it does not exist. @throws {StoredDataError}, system errors */
export async function readStoredFile<S extends TSchema>(
  path: string,
  format: StoredFormat<S>,
): Promise<Static<S> | undefined> {
  const content = await readFile(path).catch((error: unknown) => {
    if (systemCode(error) === 'ENOENT') return undefined
    throw error
  })
  return decodeStored(format, content, path)
}
