import { closeSync, openSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { toApplyError } from '../apply-error.ts'
import { syncFile, syncPath } from '../filesystem/fsync.ts'

/** Maximum size of a state file: three times the inventory of the largest possible context. */
const MAX_BYTES = 32 * 1024 * 1024

/** Reads a state file; null if it does not exist. @throws {ApplyError} */
export async function readStateText(path: string): Promise<string | null> {
  try {
    if (statSync(path).size > MAX_BYTES) return null
    return readFileSync(path, 'utf8')
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return null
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
