import { lutimesSync, renameSync, utimesSync } from 'node:fs'
import { withHostPath } from '@muster/runtime/files/tree/host-path.ts'
import { type AccountFiles, findAccount, findGroupId, readAccountFiles } from '../apply/accounts/account-files.ts'
import { changeEntry, removeAll, syncDirectory } from '../apply/filesystem/disk-change.ts'
import { createDiskTree } from '../apply/filesystem/disk-tree.ts'
import { childOf, type Mutation, type Owner, parentOf, type TreeReader } from '../apply/filesystem/entry.ts'
import type { ArchivedEntry, FolderArchive } from './archive-format.ts'
import { resolveFolder, STAGING } from './list-folders.ts'

const TEMPORARY = '.muster-new'

/** An entry with its content, if it is a file. */
interface Item {
  readonly entry: ArchivedEntry
  readonly content: Uint8Array
}

/**
 * Replaces the contents of folders under `root` with those in an archive. Safe to repeat after a crash.
 * @param allowed - the only folders that may be written, regardless of what the archive contains
 * @throws {BackupError} wrong-type; {ApplyError} disk-full, not-permitted, write-failed
 */
export async function restoreFolders(root: string, archive: FolderArchive, allowed: readonly string[]): Promise<void> {
  const ownerOf = ownersHere(await readAccountFiles(createDiskTree(root)), archive)
  const contents = archive.contents.values()
  const items = archive.entries.map((entry): Item => {
    return { entry, content: (entry.type === 'file' ? contents.next().value : undefined) ?? new Uint8Array() }
  })
  for (const folder of archive.folders.filter((one) => allowed.includes(one))) {
    const own = items.filter(({ entry }) => entry.path === folder || entry.path.startsWith(`${folder}/`))
    await restoreFolder(root, folder, { items: own, ownerOf })
  }
}

interface FolderCopy {
  /** The folder itself first. */
  readonly items: readonly Item[]
  ownerOf(entry: ArchivedEntry): Owner | undefined
}

async function restoreFolder(root: string, folder: string, { items, ownerOf }: FolderCopy): Promise<void> {
  const tree = createDiskTree(root)
  const canonical = await resolveFolder(tree, folder)
  await makeDirectories(root, tree, canonical)
  const staging = childOf(canonical, STAGING)
  if ((await tree.entry(staging)) !== undefined) await withHostPath(root, staging, removeAll)
  const change = (mutation: Mutation) => changeEntry(root, mutation, TEMPORARY)
  const stagedPath = ({ path }: ArchivedEntry) => staging + path.slice(folder.length)
  for (const { entry, content } of items) {
    await change(creation(stagedPath(entry), entry, content, ownerOf(entry)))
    if (entry.type === 'link') {
      await withHostPath(root, stagedPath(entry), (hostPath) => lutimesSync(hostPath, seconds(entry), seconds(entry)))
    }
  }

  const directories = items.flatMap(({ entry }) => (entry.type === 'directory' ? [entry] : []))
  const finish = async (path: string, entry: ArchivedEntry & { readonly type: 'directory' }) => {
    await change({ do: 'attributes', path, mode: entry.mode, owner: ownerOf(entry) })
    await withHostPath(root, `${path}/.`, (hostPath) => utimesSync(hostPath, seconds(entry), seconds(entry)))
    await syncDirectory(root, path)
  }
  const [top, ...below] = directories
  for (const entry of below.toReversed()) await finish(stagedPath(entry), entry)

  for (const name of await tree.names(canonical)) {
    if (name !== STAGING) await withHostPath(root, childOf(canonical, name), removeAll)
  }
  for (const name of await tree.names(staging)) {
    const move = (from: string) => withHostPath(root, childOf(canonical, name), (to) => renameSync(from, to))
    await withHostPath(root, childOf(staging, name), move)
  }
  await change({ do: 'remove', path: staging })
  if (top !== undefined) await finish(canonical, top)
}

function creation(path: string, entry: ArchivedEntry, content: Uint8Array, owner: Owner | undefined): Mutation {
  switch (entry.type) {
    case 'directory':
      return { do: 'directory', path, mode: 0o700, owner: undefined }
    case 'link':
      return { do: 'link', path, target: entry.target, owner }
    case 'file':
      return { do: 'write', path, content, mode: entry.mode, owner, mtimeMs: entry.mtimeMs }
  }
}

async function makeDirectories(root: string, tree: TreeReader, path: string): Promise<void> {
  if ((await tree.entry(path)) !== undefined) return
  await makeDirectories(root, tree, parentOf(path))
  await changeEntry(root, { do: 'directory', path, mode: 0o755, owner: undefined }, TEMPORARY)
  await syncDirectory(root, parentOf(path))
}

/** Maps owners by name, because IDs may differ between machines. Only root can set ownership. */
function ownersHere(files: AccountFiles, { users, groups }: FolderArchive): FolderCopy['ownerOf'] {
  if (process.geteuid?.() !== 0) return () => undefined
  return ({ uid, gid }) => ({
    uid: findAccount(files, users[uid] ?? '')?.uid ?? uid,
    gid: findGroupId(files, groups[gid] ?? '') ?? gid,
  })
}

function seconds({ mtimeMs }: ArchivedEntry): number {
  return mtimeMs / 1000
}
