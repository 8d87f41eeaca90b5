import { closeSync, constants, fchmodSync, linkSync, openSync } from 'node:fs'
import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { ApplyError, toApplyError } from '../apply-error.ts'
import { openFile, readEntry } from '../filesystem/disk-tree.ts'
import { childOf, type Entry, type Mutation, parentOf } from '../filesystem/entry.ts'
import { copyExtendedAttributes } from '../filesystem/extended-attributes.ts'
import { syncFile } from '../filesystem/fsync.ts'
import { withTreePath } from '../filesystem/mounts.ts'
import type { IntentRecord } from './journal-record.ts'

/** Errors of link(2) that trigger a fallback to copying. */
const NO_LINK = new Set(['EXDEV', 'EPERM', 'EMLINK', 'EOPNOTSUPP', 'EACCES'])

/** Identifies an intent record within its transaction. */
export interface IntentPosition {
  readonly root: string
  /** Directory of the transaction. */
  readonly directory: string
  readonly index: number
  /** Random part of temporary file names, one per transaction. */
  readonly token: string
  readonly isRecursive: boolean
}

/**
 * Records the state of a path before it is changed, and saves its content next to the journal. Where possible the
 * content is saved as a hard link, which is free and preserves times, attributes and labels. The saved file keeps its
 * mode; its directory is 0700.
 */
export async function captureBefore(mutation: Mutation, position: IntentPosition): Promise<IntentRecord> {
  const { root, index, token, isRecursive } = position
  const seen = await entryOf(root, mutation.path)
  const needsContent = seen?.type === 'file' && mutation.do !== 'attributes'
  const blob = needsContent ? `blob-${index}` : null
  if (seen?.type === 'other' && mutation.do !== 'attributes') throw refuseOther(mutation.path)
  // Take owner and mode from the saved file: another process may have swapped the file since the first lstat.
  const before =
    blob === null ? seen : await keepContent(root, mutation.path, join(position.directory, blob), isRecursive)
  const parent = await entryOf(root, parentOf(mutation.path))
  return {
    type: 'intent',
    index,
    path: mutation.path,
    before: before ?? null,
    blob,
    temporary: childOf(parentOf(mutation.path), `.muster-${token}-${index}`),
    parentMtimeMs: parent?.type === 'directory' ? parent.mtimeMs : null,
    isRecursive,
  }
}

/** Returns the entry at a canonical path in the tree, or undefined if there is none. */
export async function entryOf(root: string, path: string): Promise<Entry | undefined> {
  try {
    return await withTreePath(root, path, readEntry)
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(systemCode(error) ?? '')) return undefined
    throw toApplyError(error, path, 'inspected')
  }
}

/**
 * Saves a file's content. Files that tools modify in place (such as `passwd-`) are copied, since a hard link would
 * change too.
 */
export async function keepContent(root: string, path: string, blobPath: string, isCopied: boolean): Promise<Entry> {
  try {
    return await withTreePath(root, path, async (hostPath) => {
      if (!isCopied && tryLink(hostPath, blobPath)) return keptEntry(blobPath, path)
      const { file, entry } = openFile(hostPath, path)
      try {
        await copyFile(`/proc/self/fd/${file}`, blobPath, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE)
        await closeBlob(blobPath, file)
      } finally {
        closeSync(file)
      }
      return entry
    })
  } catch (error) {
    throw toApplyError(error, path, 'saved for rollback')
  }
}

function keptEntry(blobPath: string, path: string): Entry {
  const entry = readEntry(blobPath)
  if (entry.type === 'file') return entry
  throw new ApplyError('wrong-type', `${path} was replaced by something else during the apply`, {
    hint: `Find out what is changing ${path}, then apply again.`,
    details: { path },
  })
}

/** Gives a copy the extended attributes of the open original, makes it private, and syncs it to disk. */
async function closeBlob(blobPath: string, original: number): Promise<void> {
  const file = openSync(blobPath, 'r+')
  try {
    copyExtendedAttributes(original, file, true)
    fchmodSync(file, 0o600)
    await syncFile(file)
  } finally {
    closeSync(file)
  }
}

function tryLink(hostPath: string, blobPath: string): boolean {
  try {
    linkSync(hostPath, blobPath)
    return true
  } catch (error) {
    if (NO_LINK.has(systemCode(error) ?? '')) return false
    throw error
  }
}

function refuseOther(path: string): ApplyError {
  return new ApplyError('wrong-type', `${path} is a device, socket or pipe, and cannot be replaced`, {
    hint: `Remove ${path} from the machine, or use a different path in the context.`,
    details: { path },
  })
}
