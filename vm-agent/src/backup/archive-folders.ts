import type { Clock } from '@muster/runtime/time/clock.ts'
import { readAccountFiles } from '../apply/accounts/account-files.ts'
import { entriesOf } from '../apply/accounts/account-lines.ts'
import { ApplyError } from '../apply/apply-error.ts'
import { createDiskTree } from '../apply/filesystem/disk-tree.ts'
import type { FolderArchive } from './archive-format.ts'
import { BackupError } from './backup-error.ts'
import { type FolderListing, listFolders } from './list-folders.ts'

/** Number of attempts to get a consistent snapshot. Programs write in bursts, so a retry usually succeeds. */
const TRIES = 6
const RETRY_MS = 500

/** A consistent snapshot of the folders. */
export interface FolderSnapshot {
  readonly listing: FolderListing
  readonly archive: FolderArchive
}

/**
 * Reads the folders and their contents, and retries if anything changed in the meantime.
 * @throws {BackupError} {ApplyError}; the signal's reason
 */
export async function readFolders(
  root: string,
  folders: readonly string[],
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<FolderSnapshot> {
  for (let left = TRIES; left > 0; left -= 1) {
    const listing = await listFolders(root, folders)
    const contents = await readContents(root, listing)
    const isSame = contents !== undefined && (await listFolders(root, folders)).fingerprint === listing.fingerprint
    if (isSame) return { listing, archive: { ...(await describe(root, listing)), contents } }
    await clock.sleep(RETRY_MS, signal)
  }
  throw new BackupError('changing', `${folders.join(', ')}: files keep changing during the backup`)
}

/** Returns undefined if a file no longer matches the listing. */
async function readContents(root: string, { entries }: FolderListing): Promise<readonly Uint8Array[] | undefined> {
  const tree = createDiskTree(root)
  const contents: Uint8Array[] = []
  for (const { entry, canonical } of entries) {
    if (entry.type !== 'file') continue
    try {
      const content = await tree.content(canonical, entry.size)
      if (content.length !== entry.size) return undefined
      contents.push(content)
    } catch (error) {
      // The file was removed, replaced or has grown. A permission error would only recur, so it is thrown.
      if (error instanceof ApplyError && error.code !== 'not-permitted') return undefined
      throw error
    }
  }
  return contents
}

/** The entries, and the names of their owners here. */
async function describe(root: string, { folders, entries }: FolderListing): Promise<Omit<FolderArchive, 'contents'>> {
  const { passwd = '', group = '' } = await readAccountFiles(createDiskTree(root))
  const namesIn = (text: string, ids: ReadonlySet<number>) =>
    Object.fromEntries(
      entriesOf(text).flatMap(([name = '', , id]) => (ids.has(Number(id)) ? [[Number(id), name]] : [])),
    )
  const owners = entries.map(({ entry }) => entry)
  return {
    folders: [...folders],
    entries: owners,
    users: namesIn(passwd, new Set(owners.map(({ uid }) => uid))),
    groups: namesIn(group, new Set(owners.map(({ gid }) => gid))),
  }
}
