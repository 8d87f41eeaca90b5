import { createHash } from 'node:crypto'
import { type BigIntStats, chmodSync, createReadStream, mkdirSync, utimesSync } from 'node:fs'
import { mkdir, readdir, readlink, rename } from 'node:fs/promises'
import { dirname, join, parse } from 'node:path'
import { stampOf } from '../laptop/project-files.ts'
import { statsOf } from '../laptop/project-state.ts'
import { linkOrCopy } from './download.ts'

/** What a job's results changed in the user's folder. Paths are relative to it. */
export interface MergedResults {
  /** Files that were created or updated. */
  readonly fetched: readonly string[]
  /** Those of them that existed before. */
  readonly replaced: readonly string[]
  /** Files that changed on both sides. The local one is untouched or stays deleted, and the job's is `savedAs`. */
  readonly conflicts: readonly { readonly path: string; readonly savedAs: string }[]
}

/** The outcome of a merge. */
export interface Merge extends MergedResults {
  /** The stamp of each path that now has the job's version, even if it had that before. */
  readonly arrived: ReadonlyMap<string, string>
}

/** The two sides of a merge. */
export interface MergeInput {
  /** The downloaded results, on the same file system as `folder`. They are moved. */
  readonly download: string
  readonly folder: string
  /** The stamps of the local files when they were uploaded. */
  readonly stamps: ReadonlyMap<string, string>
  /** Those of them that stay deleted if the user has deleted them since. */
  readonly given: ReadonlySet<string>
  /** A folder outside the project, which gets the files that are replaced. */
  readonly backup: string
  readonly job: string
}

/**
 * Moves results into the user's folder. It replaces a file only if that is unchanged since the upload, deletes nothing,
 * and never writes through a symbolic link. Repeating it with the same results changes nothing.
 */
export async function mergeResults({ download, folder, stamps, given, backup, job }: MergeInput): Promise<Merge> {
  const arrived = new Map<string, string>()
  const fetched: string[] = []
  const replaced: string[] = []
  const conflicts: { path: string; savedAs: string }[] = []

  async function merge(path: string, preferred: string): Promise<void> {
    const isFolder = statsOf(join(download, path))?.isDirectory() === true
    const tryTarget = isFolder ? tryFolder : tryFile
    if (await tryTarget(path, preferred, true)) return
    let attempt = 1
    while (!(await tryTarget(path, conflictName(preferred, job, attempt), false))) attempt += 1
    conflicts.push({ path: preferred, savedAs: conflictName(preferred, job, attempt) })
  }

  async function tryFolder(path: string, target: string): Promise<boolean> {
    if (statsOf(join(folder, target))?.isDirectory() === false) return false
    await mkdir(join(folder, target), { recursive: true })
    await mergeFolder(path, target)
    return true
  }

  async function tryFile(path: string, target: string, isOwnName: boolean): Promise<boolean> {
    const [source, local] = [join(download, path), join(folder, target)]
    const [theirs, compared] = [statsOf(source), statsOf(local)]
    const isEqual = await isSame(source, local)
    // After the comparison, during which the user may have saved the file.
    const ours = statsOf(local)
    if (isEqual && theirs && ours && compared && stampOf(ours) === stampOf(compared)) {
      if (ours.isFile() && stamps.get(target) === stampOf(ours)) adoptTimeAndMode(local, ours, theirs)
      if (isOwnName) arrived.set(target, stampOf(statsOf(local) ?? ours))
      return true
    }
    const isReplaceable = isOwnName && !ours?.isDirectory() && stamps.get(target) === (ours && stampOf(ours))
    const isDeleted = ours === undefined && isOwnName && given.has(target)
    if (isDeleted || (ours !== undefined && !isReplaceable)) return false
    await moveIn(source, target, isOwnName)
    return true
  }

  async function moveIn(source: string, target: string, isOwnName: boolean): Promise<void> {
    const local = join(folder, target)
    const [theirs, ours] = [statsOf(source), statsOf(local)]
    if (ours?.isFile()) backUpOnce(local, join(backup, target))
    await rename(source, local)
    if (isOwnName) fetched.push(target)
    if (isOwnName && theirs) arrived.set(target, stampOf(theirs))
    if (ours !== undefined) replaced.push(target)
  }

  async function mergeFolder(path: string, target: string): Promise<void> {
    for (const name of (await readdir(join(download, path))).toSorted()) {
      await merge(join(path, name), join(target, name))
    }
  }

  await mergeFolder('', '')
  return { fetched, replaced, conflicts, arrived }
}

/** Of several fetches from a running job, the first replaces the user's own version. */
function backUpOnce(file: string, copy: string): void {
  if (statsOf(copy) !== undefined) return
  mkdirSync(dirname(copy), { recursive: true, mode: 0o700 })
  linkOrCopy(file, copy)
}

/** A file that was built again with the same content must be newer than its sources, or make would repeat that. */
function adoptTimeAndMode(path: string, ours: BigIntStats, theirs: BigIntStats): void {
  const seconds = Number(theirs.mtimeNs / 1000n) / 1e6
  if (stampOf(ours) !== stampOf(theirs)) utimesSync(path, seconds, seconds)
  if (gainsExecution(ours, theirs)) chmodSync(path, Number(ours.mode | (theirs.mode & 0o111n)) & 0o7777)
}

/** Whether a job has made a file executable. */
export function gainsExecution(ours: BigIntStats, theirs: BigIntStats): boolean {
  return (theirs.mode & ~ours.mode & 0o100n) !== 0n
}

/** Keeps the extension, so that the file still opens: `plot.job-12.png`. */
function conflictName(path: string, job: string, attempt: number): string {
  const { dir, name, ext } = parse(path)
  return join(dir, `${name}.job-${job}${attempt === 1 ? '' : `-${attempt}`}${ext}`)
}

/** Whether two paths are files with the same content, or links with the same text. */
export async function isSame(left: string, right: string): Promise<boolean> {
  const [one, other] = [statsOf(left), statsOf(right)]
  if (one?.isSymbolicLink() && other?.isSymbolicLink()) return (await readlink(left)) === (await readlink(right))
  if (!one?.isFile() || !other?.isFile() || one.size !== other.size) return false
  return (await digestOf(left)) === (await digestOf(right))
}

async function digestOf(path: string): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of createReadStream(path)) hash.update(chunk)
  return hash.digest('hex')
}
