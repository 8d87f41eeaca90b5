import {
  chmodSync,
  chownSync,
  closeSync,
  fchmodSync,
  fchownSync,
  futimesSync,
  mkdirSync,
  openSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmdirSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { type OpenEntry, withEntry } from '@muster/runtime/files/tree/host-path.ts'
import { ApplyError, toApplyError } from '../apply-error.ts'
import { MODE_BITS, openFile, readEntry } from './disk-tree.ts'
import { childOf, type Entry, type Mutation, type NewContent, type Owner, parentOf } from './entry.ts'
import { copyExtendedAttributes } from './extended-attributes.ts'
import { syncFile, syncPath } from './fsync.ts'
import { withTreePath } from './mounts.ts'
import { isForeign } from './open-to-others.ts'

type Write = Extract<Mutation, { do: 'write' }>

/**
 * Makes one change in the tree under `root`. Files and links are created as `temporaryName` in the same directory and
 * then renamed, so readers see either the old or the new version.
 * @throws {ApplyError} disk-full, not-permitted, wrong-type, write-failed
 */
export async function changeEntry(root: string, mutation: Mutation, temporaryName: string): Promise<void> {
  const temporary = childOf(parentOf(mutation.path), temporaryName)
  try {
    await withTreePath(root, mutation.path, async (hostPath) => {
      const temporaryHostPath = hostPath.replace(/[^/]*$/, temporaryName)
      switch (mutation.do) {
        case 'write':
          return await replaceFile(mutation, hostPath, temporaryHostPath)
        case 'directory':
          return makeDirectory(hostPath, mutation.mode, mutation.owner)
        case 'link':
          return replaceLink(mutation.target, mutation.owner, hostPath, temporaryHostPath)
        case 'remove':
          return removeOne(hostPath)
        case 'attributes':
          return setAttributes(hostPath, mutation.mode, mutation.owner)
      }
    })
  } catch (error) {
    await removeLeftover(root, temporary)
    throw toError(error, mutation)
  }
}

/** Syncs a directory's entries to disk. */
export async function syncDirectory(root: string, path: string): Promise<void> {
  try {
    await withTreePath(root, path === '/' ? '/' : `${path}/.`, syncPath)
  } catch (error) {
    // A directory that is writable but not readable cannot be opened for syncing. The kernel flushes it eventually.
    if (!['EACCES', 'ENOENT', 'ENOTDIR', 'EINVAL'].includes(systemCode(error) ?? ''))
      throw toApplyError(error, path, 'synced')
  }
}

/** Removes a file, link or empty directory. @throws the system call's error; ENOTEMPTY if the directory is not empty */
export function removeOne(hostPath: string): void {
  if (readEntry(hostPath).type === 'directory') rmdirSync(hostPath)
  else unlinkSync(hostPath)
}

/**
 * Removes an entry recursively. Each directory is emptied through its own handle, so swapping it for a link cannot
 * redirect the removal.
 */
export function removeAll(hostPath: string): void {
  withEntry(hostPath, ({ stats, path }) => {
    if (stats.isDirectory()) for (const name of readdirSync(path)) removeAll(`${path}/${name}`)
  })
  removeOne(hostPath)
}

/** Removes a temporary file left by an interrupted or failed change, if it exists. */
export async function removeLeftover(root: string, path: string): Promise<void> {
  try {
    await withTreePath(root, path, (hostPath) => unlinkSync(hostPath))
  } catch (error) {
    if (!['ENOENT', 'ENOTDIR'].includes(systemCode(error) ?? '')) throw toApplyError(error, path, 'removed')
  }
}

/** Creates a directory. @throws the error of mkdir(2) */
export function makeDirectory(hostPath: string, mode: number, owner: Owner | undefined): void {
  mkdirSync(hostPath, 0o700)
  withEntry(hostPath, (made) => {
    // If others can write to the parent, the directory may have been swapped. An empty one that we own is safe.
    const isOurs = made.stats.isDirectory() && made.stats.uid === process.geteuid?.()
    if (!isOurs || readdirSync(made.path).length > 0) throw untrustedFileError(made)
    changeAttributes(made, mode, owner)
  })
}

/** Creates a link under a temporary name, then renames it into place. */
export function replaceLink(target: string, owner: Owner | undefined, hostPath: string, temporary: string): void {
  symlinkSync(target, temporary)
  setAttributes(temporary, 0o777, owner)
  renameSync(temporary, hostPath)
}

/**
 * Sets the owner and then the mode (chown clears setuid bits) through a handle, so the entry cannot be swapped in
 * between. The mode of a link is ignored.
 * @throws {ApplyError} wrong-type - the file may belong to someone else; see `isForeign`
 */
export function setAttributes(hostPath: string, mode: number, owner: Owner | undefined): void {
  withEntry(hostPath, (entry) => {
    const { stats } = entry
    const isOtherMode = !stats.isSymbolicLink() && (stats.mode & MODE_BITS) !== mode
    const isOtherOwner = owner !== undefined && stats.uid !== owner.uid
    if (!isOtherMode && !isOtherOwner && (owner === undefined || stats.gid === owner.gid)) return
    // Changing only the group of a user's own file is safe.
    const isHarmless = !isOtherMode && !isOtherOwner && stats.uid !== 0
    if (!isHarmless && isForeign(stats, hostPath)) throw untrustedFileError(entry)
    changeAttributes(entry, mode, owner)
  })
}

function changeAttributes({ stats, path }: OpenEntry, mode: number, owner: Owner | undefined): void {
  if (owner !== undefined && (stats.uid !== owner.uid || stats.gid !== owner.gid)) {
    chownSync(path, owner.uid, owner.gid)
  }
  if (!stats.isSymbolicLink()) chmodSync(path, mode)
}

/**
 * Writes a file under a temporary name, then renames it into place. It keeps the extended attributes of the file that
 * it replaces, as if that had been overwritten.
 * @param original - host path of a saved file that is being restored, whose extended attributes are used instead
 */
export async function replaceFile(
  file: Pick<Write, 'path' | 'content' | 'mode' | 'owner' | 'mtimeMs'>,
  hostPath: string,
  temporary: string,
  original?: string,
): Promise<void> {
  refuseDirectory(hostPath, file.path)
  const handle = openSync(temporary, 'wx', 0o600)
  try {
    // Before the write, which makes the kernel drop capabilities that were granted to the old content.
    if (original === undefined) inheritAttributes(hostPath, handle, file)
    await fill(handle, file.content)
    if (file.owner !== undefined) fchownSync(handle, file.owner.uid, file.owner.gid)
    if (original !== undefined) inheritAttributes(original, handle, file)
    fchmodSync(handle, file.mode)
    if (file.mtimeMs !== undefined) futimesSync(handle, file.mtimeMs / 1000, file.mtimeMs / 1000)
    await syncFile(handle)
  } finally {
    closeSync(handle)
  }
  renameSync(temporary, hostPath)
}

function inheritAttributes(source: string, handle: number, next: Pick<Write, 'path' | 'mode' | 'owner'>): void {
  let opened: ReturnType<typeof openFile>
  try {
    opened = openFile(source, next.path)
  } catch {
    // There is no file, or none that this process may read.
    return
  }
  const { file, entry } = opened
  try {
    // A new mode or owner states who has access, so an old access control list must not widen it.
    const isSameAccess = entry.mode === next.mode && entry.uid === (next.owner?.uid ?? entry.uid)
    if (entry.isForeign !== true) copyExtendedAttributes(file, handle, isSameAccess)
  } finally {
    closeSync(file)
  }
}

async function fill(handle: number, content: NewContent): Promise<void> {
  if (content instanceof Uint8Array) writeFileSync(handle, content)
  else await content.produce(`/proc/self/fd/${handle}`)
}

function refuseDirectory(hostPath: string, path: string): void {
  let entry: Entry
  try {
    entry = readEntry(hostPath)
  } catch {
    return
  }
  if (entry.type === 'directory') throw wrongType(path, 'is a directory, but a file is expected')
}

function toError(error: unknown, mutation: Mutation): ApplyError {
  const { path } = mutation
  switch (systemCode(error)) {
    case 'EEXIST':
    case 'EISDIR':
      return wrongType(path, 'already exists with a different type')
    case 'ENOTDIR':
      return wrongType(path, 'has a parent that is not a directory')
    case 'ENOTEMPTY':
      return wrongType(path, 'is a directory that is not empty')
    default:
      return toApplyError(error, path, mutation.do === 'remove' ? 'removed' : 'written')
  }
}

/** The error for a path that holds another type of entry than the context needs. */
export function wrongType(path: string, problem: string): ApplyError {
  return new ApplyError('wrong-type', `${path} ${problem}`, {
    hint: `Move ${path} out of the way on the machine, or use a different path in the context.`,
    details: { path },
  })
}

function untrustedFileError(entry: OpenEntry): ApplyError {
  const path = readlinkSync(entry.path)
  return new ApplyError(
    'wrong-type',
    `${path} is in a directory that others can write to, and may be someone else's file`,
    {
      hint: `Remove ${path} from the machine, or use a directory that only root can write to in the context.`,
      details: { path },
    },
  )
}
