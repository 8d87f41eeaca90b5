import { createHash } from 'node:crypto'
import { lstatSync, readlinkSync, type Stats } from 'node:fs'
import { MAX_KEPT_BYTES } from '@muster/protocol/wire/kept-copies.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { withHostPath } from '@muster/runtime/files/tree/host-path.ts'
import { createDiskTree, MODE_BITS } from '../apply/disk-tree.ts'
import { childOf, type TreeReader } from '../apply/entry.ts'
import { resolveInRoot } from '../apply/resolve-in-root.ts'
import type { ArchivedEntry } from './folder-archive.ts'
import { KeepError } from './keep-error.ts'

/** An entry, and its canonical path, which differs from its own where a folder is reached through a link. */
export interface ListedEntry {
  readonly entry: ArchivedEntry
  readonly place: string
}

/** What is in kept folders, without the contents. */
export interface FolderListing {
  /** Those that are there. */
  readonly folders: readonly string[]
  readonly entries: readonly ListedEntry[]
  /** Changes with every change of an entry or its content. */
  readonly mark: string
  /** Epoch milliseconds. */
  readonly changedAt: number
}

/** In each folder while it is restored: on the same file system, and closed to others. */
export const STAGING = '.muster-restore'
const MAX_ENTRIES = 20_000
const MIB = 1024 * 1024

/**
 * Lists folders of the machine below `root`. Sockets, pipes and devices are left out: who uses them makes them anew.
 *
 * @throws {KeepError} too-large, wrong-type; {ApplyError} a folder cannot be read
 */
export async function listFolders(root: string, folders: readonly string[]): Promise<FolderListing> {
  const tree = createDiskTree(root)
  const entries: ListedEntry[] = []
  const mark = createHash('sha256')
  let changedAt = 0

  const visit = async (path: string, place: string): Promise<boolean> => {
    const found = await look(root, path, place)
    if (found === undefined) return false
    const { entry, stats } = found
    entries.push({ entry, place })
    if (entries.length > MAX_ENTRIES) {
      throw new KeepError('too-large', `the folders to keep have more than ${MAX_ENTRIES} files`)
    }
    mark.update(JSON.stringify([entry, stats.ino, stats.ctimeMs]))
    changedAt = Math.max(changedAt, stats.ctimeMs)
    if (entry.type === 'directory') await visitChildren(path, place)
    return true
  }
  const visitChildren = async (path: string, place: string) => {
    for (const name of await tree.names(place)) {
      if (name !== STAGING) await visit(childOf(path, name), childOf(place, name))
    }
  }

  const present: string[] = []
  for (const folder of folders) if (await visit(folder, await folderPlace(tree, folder))) present.push(folder)
  requireSize(entries)
  return { folders: present, entries, mark: mark.digest('hex'), changedAt }
}

/** The canonical path of a folder that is there, or could be made. @throws {KeepError} wrong-type; {ApplyError} */
export async function folderPlace(tree: TreeReader, folder: string): Promise<string> {
  const place = await resolveInRoot(tree, folder)
  const type = (await tree.entry(place))?.type ?? 'directory'
  if (type !== 'directory') throw new KeepError('wrong-type', `${folder} is to be kept, but is not a folder`)
  return place
}

/** Undefined for what is not copied, and for what has just been removed. */
async function look(
  root: string,
  path: string,
  place: string,
): Promise<{ readonly entry: ArchivedEntry; readonly stats: Stats } | undefined> {
  try {
    return await withHostPath(root, place, (hostPath) => {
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
    throw new KeepError('unreadable', `${path} cannot be read`, { cause: error })
  }
}

function requireSize(entries: readonly ListedEntry[]): void {
  const files = entries.flatMap(({ entry }) => (entry.type === 'file' ? [entry] : []))
  const total = files.reduce((sum, { size }) => sum + size, 0)
  if (total <= MAX_KEPT_BYTES) return
  const largest = files.toSorted((left, right) => right.size - left.size).slice(0, 3)
  const words = largest.map(({ path, size }) => `${path} (${mebibytes(size)})`).join(', ')
  const limit = `${MAX_KEPT_BYTES / MIB} MiB`
  throw new KeepError('too-large', `the folders to keep have ${mebibytes(total)}, and ${limit} are copied: ${words}`)
}

function mebibytes(bytes: number): string {
  return `${Math.ceil(bytes / MIB)} MiB`
}
