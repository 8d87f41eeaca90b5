import { createHash } from 'node:crypto'
import { lstatSync, readlinkSync, type Stats } from 'node:fs'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { withHostPath } from '@muster/runtime/files/tree/host-path.ts'
import { createDiskTree, MODE_BITS } from '../apply/filesystem/disk-tree.ts'
import { childOf, parentOf, type TreeReader } from '../apply/filesystem/entry.ts'
import { resolveInRoot } from '../apply/filesystem/resolve-in-root.ts'
import type { ArchivedEntry } from './archive-format.ts'
import { BackupError } from './backup-error.ts'
import { QUEUE_LOG } from './condor-queue-log.ts'
import { type ListedEntry, MAX_ENTRIES, selectEntries, sizeOf } from './select-entries.ts'

/** The entries of the folders to back up, without file contents. */
export interface FolderListing {
  /** The folders that exist. */
  readonly folders: readonly string[]
  readonly entries: readonly ListedEntry[]
  /** Paths that exceed the limits and are missing from `entries`, or only partly there. Largest first. */
  readonly skipped: readonly string[]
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
/** Maximum number of entries that are examined per owner. It bounds the time that one user's files can take. */
const MAX_SCANNED = MAX_ENTRIES + 1
/** Longest path in bytes that is backed up. The rest of `PATH_MAX` is for the staging directory of a restore. */
const MAX_PATH_BYTES = 4000

/**
 * Lists the folders under `root`. Sockets, pipes and devices are skipped, since programs recreate them. If the folders
 * exceed the limits, the listing has the entries that `selectEntries` chooses.
 * @throws {BackupError} too-large, wrong-type; {ApplyError} a folder cannot be read
 */
export async function listFolders(root: string, folders: readonly string[]): Promise<FolderListing> {
  const tree = createDiskTree(root)
  const found: ListedEntry[] = []
  const unlisted = new Set<string>()
  const scanned = new Map<number, number>()
  const isExhausted = (uid: number) => (scanned.get(uid) ?? 0) >= MAX_SCANNED

  /** @param isEssential - whether an entry with this owner is essential here */
  const visit = async (path: string, canonical: string, isEssential: (uid: number) => boolean) => {
    const { entry, stats } = (await statEntry(root, path, canonical)) ?? {}
    if (entry === undefined || stats === undefined) return undefined
    const stamp = JSON.stringify([entry, stats.ino, stats.ctimeMs])
    const isNeeded = isEssential(entry.uid)
    if (!isNeeded && isExhausted(entry.uid)) {
      unlisted.add(parentOf(path))
      return undefined
    }
    if (!isNeeded) scanned.set(entry.uid, (scanned.get(entry.uid) ?? 0) + 1)
    const listed = { entry, canonical, stamp, changedAt: stats.ctimeMs, isEssential: isNeeded }
    found.push(listed)
    return listed
  }
  const visitChildren = async ({ entry, canonical }: ListedEntry, isTop: boolean) => {
    const isEssential = (uid: number) => isTop && (uid === entry.uid || uid === 0)
    for (const name of (await tree.names(canonical)).filter((one) => !isIgnored(one, isTop))) {
      const [path, real] = [childOf(entry.path, name), childOf(canonical, name)]
      if (!isTop && isExhausted(entry.uid)) return void unlisted.add(entry.path)
      if (Math.max(Buffer.byteLength(path), root.length + Buffer.byteLength(real)) > MAX_PATH_BYTES) {
        unlisted.add(entry.path)
        continue
      }
      const child = await visit(path, real, isEssential)
      if (child?.entry.type === 'directory') await visitChildren(child, false)
    }
  }

  const present: string[] = []
  for (const folder of folders) {
    const top = await visit(folder, await resolveFolder(tree, folder), () => true)
    if (top === undefined) continue
    present.push(folder)
    await visitChildren(top, true)
  }
  const entries = selectEntries(found)
  const selected = new Set(entries)
  const tooLarge = found.filter((one) => !selected.has(one)).toSorted((one, other) => sizeOf(other) - sizeOf(one))
  const fingerprint = createHash('sha256')
  for (const { stamp } of entries) fingerprint.update(stamp)
  fingerprint.update(`${tooLarge.length} ${unlisted.size}`)
  return {
    folders: present,
    entries,
    skipped: [...tooLarge.map(({ entry }) => entry.path), ...unlisted],
    fingerprint: fingerprint.digest('hex'),
    changedAt: entries.reduce((last, { changedAt }) => Math.max(last, changedAt), 0),
  }
}

/** Whether an entry is never restored. HTCondor keeps older versions of its queue beside it, which are just as large. */
function isIgnored(name: string, isTop: boolean): boolean {
  return name === STAGING || (isTop && name.startsWith(`${QUEUE_LOG}.`))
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
