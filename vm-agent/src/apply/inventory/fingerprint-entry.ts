import { systemCode } from '@muster/runtime/files/system-error.ts'
import { attributesOf } from '../filesystem/entry.ts'
import type { TargetMachine } from '../machine.ts'
import type { ManagedResource } from './inventory.ts'

/** Files above this size are identified by size and time instead of a digest. */
const MAX_MARKED_BYTES = 16 * 1024 * 1024

/** The result of `fingerprintEntry` for a path that does not exist. */
export const NOTHING_THERE = 'none'

/**
 * Returns a short string that changes when the type, mode, owner or content at a canonical path changes. The content of
 * a swap file is ignored.
 */
export async function fingerprintEntry(
  machine: TargetMachine,
  path: string,
  kind: ManagedResource['kind'],
): Promise<string> {
  const entry = await machine.tree.entry(path)
  if (entry === undefined) return NOTHING_THERE
  const attributes = attributesOf(entry)
  if (entry.type !== 'file' || kind === 'swap') return attributes
  if (entry.size > MAX_MARKED_BYTES) return `${attributes} ${entry.mtimeMs}`
  try {
    return `${attributes} ${machine.inventory.digestBytes(await machine.tree.content(path, MAX_MARKED_BYTES))}`
  } catch (error) {
    // A non-root user's tree may contain files that it can replace but not read.
    if (systemCode(error instanceof Error ? error.cause : undefined) !== 'EACCES') throw error
    return `${attributes} ${entry.mtimeMs}`
  }
}
