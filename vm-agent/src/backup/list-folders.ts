import { createHash } from 'node:crypto'
import { lstatSync, readlinkSync, type Stats } from 'node:fs'
import { MAX_BACKUP_FILE_BYTES } from '@muster/protocol/wire/clusters/backups.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { withHostPath } from '@muster/runtime/files/tree/host-path.ts'
import { createDiskTree, MODE_BITS } from '../apply/filesystem/disk-tree.ts'
import { childOf, type TreeReader } from '../apply/filesystem/entry.ts'
import { resolveInRoot } from '../apply/filesystem/resolve-in-root.ts'
import type { ArchivedEntry } from './archive-format.ts'
import { BackupError } from './backup-error.ts'

/** An entry and its canonical path, which differs from `entry.path` if the folder is reached through a link. */
export interface ListedEntry {
  readonly entry: ArchivedEntry
  readonly canonical: string
}

/** The entries of the folders to back up, without file contents. */
export interface FolderListing {
  /** The folders that exist. */
  readonly folders: readonly string[]
  readonly entries: readonly ListedEntry[]
  /** Changes whenever an entry or its content changes. */
  readonly fingerprint: string
  /** Epoch milliseconds. */
  readonly changedAt: number
}

/**
 * Name of the private staging directory created inside each folder during a restore, so that it is on the same file
 * system.
 */
export const STAGING = '.muster-restore'
const MAX_ENTRIES = 20_000
const MIB = 1024 * 1024

/**
 * Lists the folders under `root`. Sockets, pipes and devices are skipped, since programs recreate them.
 * @throws {BackupError} too-large, wrong-type; {ApplyError} a folder cannot be read
 */
export async function listFolders(root: string, folders: readonly string[]): Promise<FolderListing> {
  const tree = createDiskTree(root)
  const entries: ListedEntry[] = []
  const fingerprint = createHash('sha256')
  let changedAt = 0

  const visit = async (path: string, canonical: string): Promise<boolean> => {
    const found = await statEntry(root, path, canonical)
    if (found === undefined) return false
    const { entry, stats } = found
    entries.push({ entry, canonical })
    if (entries.length > MAX_ENTRIES) {
      throw new BackupError('too-large', `the folders to back up contain more than ${MAX_ENTRIES} files`)
    }
    fingerprint.update(JSON.stringify([entry, stats.ino, stats.ctimeMs]))
    changedAt = Math.max(changedAt, stats.ctimeMs)
    if (entry.type === 'directory') await visitChildren(path, canonical)
    return true
  }
  const visitChildren = async (path: string, canonical: string) => {
    for (const name of await tree.names(canonical)) {
      if (name !== STAGING) await visit(childOf(path, name), childOf(canonical, name))
    }
  }

  const present: string[] = []
  for (const folder of folders) if (await visit(folder, await resolveFolder(tree, folder))) present.push(folder)
  requireSize(entries)
  return { folders: present, entries, fingerprint: fingerprint.digest('hex'), changedAt }
}

/**
 * Returns the canonical path of a folder that exists or could be created.
 * @throws {BackupError} wrong-type; {ApplyError}
 */
export async function resolveFolder(tree: TreeReader, folder: string): Promise<string> {
  const canonical = await resolveInRoot(tree, folder)
  const type = (await tree.entry(canonical))?.type ?? 'directory'
  if (type !== 'directory') throw new BackupError('wrong-type', `${folder} is listed under "keep" but is not a folder`)
  return canonical
}

/** Returns undefined for special files, and for entries that were just removed. */
async function statEntry(
  root: string,
  path: string,
  canonical: string,
): Promise<{ readonly entry: ArchivedEntry; readonly stats: Stats } | undefined> {
  try {
    return await withHostPath(root, canonical, (hostPath) => {
      const stats = lstatSync(hostPath)
      const { uid, gid, mtimeMs, size } = stats
      const common = { path, uid, gid, mtimeMs }
      if (stats.isSymbolicLink()) return { entry: { type: 'link', target: readlinkSync(hostPath), ...common }, stats }
      const mode = stats.mode & MODE_BITS
      if (stats.isDirectory()) return { entry: { type: 'directory', mode, ...common }, stats }
      return stats.isFile() ? { entry: { type: 'file', mode, size, ...common }, stats } : undefined
    })
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(systemCode(error) ?? '')) return undefined
    throw new BackupError('unreadable', `${path} cannot be read`, { cause: error })
  }
}

function requireSize(entries: readonly ListedEntry[]): void {
  const files = entries.flatMap(({ entry }) => (entry.type === 'file' ? [entry] : []))
  const total = files.reduce((sum, { size }) => sum + size, 0)
  if (total <= MAX_BACKUP_FILE_BYTES) return
  const largest = files.toSorted((left, right) => right.size - left.size).slice(0, 3)
  const text = largest.map(({ path, size }) => `${path} (${mebibytes(size)})`).join(', ')
  const limit = `${MAX_BACKUP_FILE_BYTES / MIB} MiB`
  throw new BackupError(
    'too-large',
    `the folders to back up contain ${mebibytes(total)}, but the limit is ${limit}: ${text}`,
  )
}

function mebibytes(bytes: number): string {
  return `${Math.ceil(bytes / MIB)} MiB`
}
