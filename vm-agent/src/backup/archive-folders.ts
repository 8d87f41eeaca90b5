import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { readAccountFiles } from '../apply/accounts/account-files.ts'
import { entriesOf } from '../apply/accounts/account-lines.ts'
import { ApplyError } from '../apply/apply-error.ts'
import { createDiskTree } from '../apply/filesystem/disk-tree.ts'
import type { FolderArchive } from './archive-format.ts'
import { BackupError } from './backup-error.ts'
import { trimQueueLog } from './condor-queue-log.ts'
import { type FolderListing, listFolders } from './list-folders.ts'
import { isQueueLog, type ListedEntry, sizeOf } from './select-entries.ts'

/** Number of attempts to get a consistent snapshot. Programs write in bursts, so a retry usually succeeds. */
const TRIES = 6
const RETRY_MS = 500
/** Maximum number of skipped paths that a message names. */
const MAX_NAMED = 3

/** A consistent snapshot of the folders. */
export interface FolderSnapshot {
  readonly listing: FolderListing
  readonly archive: FolderArchive
}

/**
 * Reads the folders and their contents, and retries if anything changed in the meantime. The last attempt leaves
 * out the changing files, unless they are essential. HTCondor's queue is trimmed if it is too large or keeps changing.
 * @throws {BackupError} {ApplyError}; the signal's reason
 */
export async function readFolders(
  root: string,
  folders: readonly string[],
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<FolderSnapshot> {
  for (let left = TRIES; left > 0; left -= 1) {
    const before = await listFolders(root, folders)
    const isTrimmed = (one: ListedEntry) => isQueueLog(one) && (left === 1 || isOversized(one))
    const copied = before.entries.filter((one) => !isTrimmed(one))
    const read = await readContents(root, copied)
    const after = await listFolders(root, folders)
    const isSame = after.fingerprint === before.fingerprint && copied.every((one) => isRead(one, read))
    const listing = isSame ? before : left === 1 ? withoutChanged(before, after, { copied, read }) : undefined
    if (listing !== undefined) return await takeSnapshot(root, listing, read)
    await clock.sleep(RETRY_MS, signal)
  }
  throw new BackupError('changing', `${folders.join(', ')}: files keep changing during the backup`)
}

type Contents = ReadonlyMap<ListedEntry, Uint8Array>

function isOversized(one: ListedEntry): boolean {
  return one.entry.type === 'file' && one.entry.size > sizeOf(one)
}

/** @param read - the contents of all listed files, except for the queues to trim */
async function takeSnapshot(root: string, listed: FolderListing, read: Contents): Promise<FolderSnapshot> {
  const entries: ListedEntry[] = []
  const contents: Uint8Array[] = []
  const skippedJobs: string[] = []
  for (const one of listed.entries) {
    const { entry } = one
    if (entry.type !== 'file') {
      entries.push(one)
      continue
    }
    const copied = read.get(one)
    const { content, trimmedOwners } =
      copied === undefined ? await trimQueueLog(root, one.canonical) : { content: copied, trimmedOwners: [] }
    entries.push({ ...one, entry: { ...entry, size: content.length } })
    contents.push(content)
    skippedJobs.push(...trimmedOwners.map((owner) => `some jobs of ${owner} in ${entry.path}`))
  }
  const listing = { ...listed, entries, skipped: [...skippedJobs, ...listed.skipped] }
  return { listing, archive: { ...(await describe(root, listing)), contents } }
}

function isRead(one: ListedEntry, read: Contents): boolean {
  return one.entry.type !== 'file' || read.has(one)
}

/**
 * Leaves out the files that changed while they were read, such as the output of a running job.
 * @returns undefined if an essential file changed
 */
function withoutChanged(
  before: FolderListing,
  after: FolderListing,
  { copied, read }: { readonly copied: readonly ListedEntry[]; readonly read: Contents },
): FolderListing | undefined {
  const stamps = new Set(after.entries.map(({ stamp }) => stamp))
  const changed = new Set(
    copied.filter((one) => one.entry.type === 'file' && !(read.has(one) && stamps.has(one.stamp))),
  )
  if ([...changed].some(({ isEssential }) => isEssential)) return undefined
  const skipped = [...before.skipped, ...Array.from(changed, ({ entry }) => entry.path)]
  return { ...before, entries: before.entries.filter((one) => !changed.has(one)), skipped }
}

/** Reads the files. One that no longer matches the listing is missing from the result. */
async function readContents(root: string, entries: readonly ListedEntry[]): Promise<Contents> {
  const tree = createDiskTree(root)
  const contents = new Map<ListedEntry, Uint8Array>()
  for (const one of entries) {
    if (one.entry.type !== 'file') continue
    try {
      const content = await tree.content(one.canonical, one.entry.size)
      if (content.length === one.entry.size) contents.set(one, content)
    } catch (error) {
      // The file was removed, replaced or has grown. A permission error would only recur, so it is thrown.
      if (!(error instanceof ApplyError) || error.code === 'not-permitted') throw error
    }
  }
  return contents
}

/** Names the first few paths that a backup lacks. */
export function formatSkipped(paths: readonly string[]): string {
  const named = paths.slice(0, MAX_NAMED).map((path) => printable(shorten(path, 150)))
  return `${named.join(', ')}${paths.length > MAX_NAMED ? ' and more' : ''}`
}

/** The entries, and the names of their owners here. */
async function describe(
  root: string,
  { folders, entries, skipped }: FolderListing,
): Promise<Omit<FolderArchive, 'contents'>> {
  const { passwd = '', group = '' } = await readAccountFiles(createDiskTree(root))
  const namesIn = (text: string, ids: ReadonlySet<number>) =>
    Object.fromEntries(
      entriesOf(text).flatMap(([name = '', , id]) => (ids.has(Number(id)) ? [[Number(id), name]] : [])),
    )
  const owners = entries.map(({ entry }) => entry)
  return {
    folders: [...folders],
    entries: owners,
    ...(skipped.length === 0 ? {} : { skipped: formatSkipped(skipped) }),
    users: namesIn(passwd, new Set(owners.map(({ uid }) => uid))),
    groups: namesIn(group, new Set(owners.map(({ gid }) => gid))),
  }
}
