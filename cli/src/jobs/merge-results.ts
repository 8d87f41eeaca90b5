import { createHash } from 'node:crypto'
import { type BigIntStats, createReadStream, lstatSync } from 'node:fs'
import { chmod, mkdir, readdir, readlink, rename } from 'node:fs/promises'
import { join, parse } from 'node:path'
import ignore from 'ignore'
import { stampOf } from './project-files.ts'
import { NEVER_COPIED } from './scripts.ts'

/** What a job's results changed in the user's folder. Paths are relative to it. */
export interface MergedResults {
  /** Files that were created or updated. */
  readonly fetched: readonly string[]
  /** Files that changed on both sides. The local one is untouched, and the job's is `savedAs`. */
  readonly conflicts: readonly { readonly path: string; readonly savedAs: string }[]
}

/** The two sides of a merge. */
export interface MergeInput {
  /** The downloaded results, on the same file system as `folder`. They are moved. */
  readonly download: string
  readonly folder: string
  /** The stamps of the local files when they were uploaded. */
  readonly stamps: ReadonlyMap<string, string>
  readonly job: string
}

/**
 * Moves results into the user's folder. It replaces a file only if that is unchanged since the upload, deletes nothing,
 * and never writes through a symbolic link. Repeating it with the same results changes nothing.
 */
export async function mergeResults({ download, folder, stamps, job }: MergeInput): Promise<MergedResults> {
  const fetched: string[] = []
  const conflicts: { path: string; savedAs: string }[] = []
  // The cluster applies these too, but it must not be able to plant a git hook.
  const rules = ignore({ allowRelativePaths: true }).add(NEVER_COPIED)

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
    await chmod(join(download, path), 0o700)
    await mergeFolder(path, target)
    return true
  }

  async function tryFile(path: string, target: string, isOwnName: boolean): Promise<boolean> {
    const [source, local] = [join(download, path), join(folder, target)]
    if (await isSame(source, local)) return true
    // After the comparison, during which the user may have saved the file.
    const ours = statsOf(local)
    if (ours !== undefined && (!isOwnName || ours.isDirectory() || stamps.get(target) !== stampOf(ours))) return false
    const theirs = statsOf(source)
    // Without setuid and setgid.
    if (theirs?.isFile()) await chmod(source, Number(theirs.mode) & 0o777)
    await rename(source, local)
    if (isOwnName) fetched.push(target)
    return true
  }

  async function mergeFolder(path: string, target: string): Promise<void> {
    for (const name of (await readdir(join(download, path))).toSorted()) {
      if (!rules.ignores(name)) await merge(join(path, name), join(target, name))
    }
  }

  await mergeFolder('', '')
  return { fetched, conflicts }
}

/** Keeps the extension, so that the file still opens: `plot.job-12.png`. */
function conflictName(path: string, job: string, attempt: number): string {
  const { dir, name, ext } = parse(path)
  return join(dir, `${name}.job-${job}${attempt === 1 ? '' : `-${attempt}`}${ext}`)
}

function statsOf(path: string): BigIntStats | undefined {
  return lstatSync(path, { bigint: true, throwIfNoEntry: false })
}

async function isSame(left: string, right: string): Promise<boolean> {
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
