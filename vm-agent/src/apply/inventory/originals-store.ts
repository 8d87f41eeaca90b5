import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { damagedData } from '@muster/protocol/stored/stored-error.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { toApplyError } from '../apply-error.ts'
import { syncPath } from '../filesystem/fsync.ts'
import { writeStateText } from '../state/state-text.ts'

/** Content-addressed store for the original contents of files that a context replaced. */
export interface OriginalsStore {
  /**
   * Stores content durably.
   * @param name - 64 hex digits derived from the content
   * @throws {ApplyError}
   */
  keep(name: string, bytes: Uint8Array): Promise<void>
  /**
   * Returns undefined if the content no longer exists.
   * @param nameOf - derives a name from content, which shows whether that has changed
   * @throws {ApplyError}
   */
  read(name: string, nameOf: (bytes: Uint8Array) => string): Uint8Array | undefined
}

const NAME = /^[0-9a-f]{64}$/
const RECOVERY =
  'Restore it from a backup, or move it out of the folder. What it was saved for then stays as the context left it.'

function directoryIn(stateDirectory: string): string {
  return join(stateDirectory, 'originals')
}

/** Opens the store in a state directory. Its files have mode 0600. */
export function createOriginalsStore(stateDirectory: string): OriginalsStore {
  const directory = directoryIn(stateDirectory)
  return {
    async keep(name, bytes) {
      if (existsSync(join(directory, name))) return
      try {
        await mkdir(directory, { recursive: true, mode: 0o700 })
        await syncPath(stateDirectory)
      } catch (error) {
        throw toApplyError(error, directory, 'made')
      }
      await writeStateText(join(directory, name), bytes)
    },
    read(name, nameOf) {
      if (!NAME.test(name)) return undefined
      try {
        const bytes = readFileSync(join(directory, name))
        if (nameOf(bytes) === name) return bytes
        throw damagedData(join(directory, name), 'it differs from the original that was saved there', RECOVERY)
      } catch (error) {
        if (systemCode(error) === 'ENOENT') return undefined
        throw toApplyError(error, join(directory, name), 'read')
      }
    },
  }
}

/** Opens the store for a dry run: reads work, and writes are discarded. */
export function createPreviewOriginals(stateDirectory: string): OriginalsStore {
  return { ...createOriginalsStore(stateDirectory), keep: () => Promise.resolve() }
}

/** Deletes stored contents that the inventory's text does not reference. */
export function removeUnnamedContents(stateDirectory: string, inventory: string): void {
  const directory = directoryIn(stateDirectory)
  if (!existsSync(directory)) return
  for (const name of readdirSync(directory)) {
    if (!inventory.includes(name)) rmSync(join(directory, name), { force: true })
  }
}
