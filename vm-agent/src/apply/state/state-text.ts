import { closeSync, openSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { damagedData, missingData } from '@muster/protocol/stored/stored-error.ts'
import { type DurableFormat, decodeStored, type StoredFormat } from '@muster/protocol/stored/stored-format.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import type { Static, TSchema } from 'typebox'
import { type ApplyError, toApplyError } from '../apply-error.ts'
import { syncFile, syncPath } from '../filesystem/fsync.ts'

/** Maximum size of a state file: three times the inventory of the largest possible context. */
const MAX_BYTES = 32 * 1024 * 1024

/** Reads a state file as it is; null if it does not exist. @throws {ApplyError} */
export async function readStateText(path: string): Promise<string | null> {
  return readStateBytes(path)?.toString('utf8') ?? null
}

/**
 * Reads a JSON file of the state directory; undefined if it does not exist.
 * @throws {ApplyError} state-damaged, state-newer, not-permitted
 */
export async function readState<S extends TSchema>(
  path: string,
  format: StoredFormat<S>,
): Promise<Static<S> | undefined> {
  try {
    return decodeStored(format, readStateBytes(path), path)
  } catch (error) {
    throw toApplyError(error, path, 'read')
  }
}

/** The error for a state file that is gone, although the file `witness` shows that it existed. */
export function missingState(path: string, format: DurableFormat, witness: string): ApplyError {
  return toApplyError(missingData(path, `${witness} shows that it existed`, format.recovery), path, 'read')
}

function readStateBytes(path: string): Buffer | undefined {
  try {
    const { size } = statSync(path)
    if (size > MAX_BYTES) throw damagedData(path, `it has ${size} bytes`, 'Restore it from a backup.')
    return readFileSync(path)
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined
    throw toApplyError(error, path, 'read')
  }
}

/** Replaces a file of the state directory (0600) durably, or removes it for `null`. @throws {ApplyError} */
export async function writeStateText(path: string, text: string | Uint8Array | null): Promise<void> {
  const temporary = `${path}.new`
  try {
    if (text === null) {
      rmSync(path, { force: true })
    } else {
      rmSync(temporary, { force: true })
      const file = openSync(temporary, 'wx', 0o600)
      try {
        writeFileSync(file, text)
        await syncFile(file)
      } finally {
        closeSync(file)
      }
      renameSync(temporary, path)
    }
    await syncPath(dirname(path))
  } catch (error) {
    removeIfPossible(temporary)
    throw toApplyError(error, path, 'written')
  }
}

function removeIfPossible(path: string): void {
  try {
    rmSync(path, { force: true })
  } catch {
    // The caller reports the original error.
  }
}
