import { createHash } from 'node:crypto'
import { type BigIntStats, createReadStream, lstatSync, mkdirSync } from 'node:fs'
import { chmod, mkdir, readdir, readlink, rename, rm } from 'node:fs/promises'
import { dirname, join, parse } from 'node:path'
import { foldPath } from '@muster/runtime/workstation/inspect-file.ts'
import ignore from 'ignore'
import type { Upload } from '../laptop/local-state.ts'
import { NEVER_COPIED, stampOf } from '../laptop/project-files.ts'
import { linkOrCopy } from './download.ts'
import { isPlainData, type NeedsReview } from './result-policy.ts'

/** What a job's results changed in the user's folder. Paths are relative to it. */
export interface MergedResults {
  /** Files that were created or updated. */
  readonly fetched: readonly string[]
  /** Those of them that existed before. */
  readonly replaced: readonly string[]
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
  /** See {@link Upload}. */
  readonly produced: Upload['produced']
  /** A folder outside the project, which gets the files that are replaced. */
  readonly backup: string
  readonly job: string
}

/** Results that were kept out of the user's folder. */
export interface Quarantine {
  /** Absolute path of the folder that they are in. */
  readonly folder: string
  /** Relative paths. That of a folder ends with a slash. */
  readonly paths: readonly string[]
}

/** Moves the results that need a review from the download to a new folder. It must precede {@link mergeResults}. */
export async function quarantineResults(
  { download, folder, job }: MergeInput,
  needsReview: NeedsReview,
): Promise<Quarantine | undefined> {
  // The cluster applies these too, but it must not be able to plant a git hook.
  const rules = ignore({ allowRelativePaths: true }).add([...NEVER_COPIED])
  // Always new, because an earlier one may contain links.
  let quarantine = join(folder, `.muster-review-${job}`)
  for (let attempt = 2; statsOf(quarantine) !== undefined; attempt += 1)
    quarantine = join(folder, `.muster-review-${job}-${attempt}`)
  const paths: string[] = []

  async function sanitize(parent: string): Promise<void> {
    await chmod(parent, 0o700)
    for (const entry of await readdir(parent, { withFileTypes: true })) {
      const path = join(parent, entry.name)
      // Never setuid, setgid or writable by others.
      const mode = Number(statsOf(path)?.mode) & (isPlainData(entry.name) ? 0o644 : 0o755)
      if (rules.ignores(foldPath(entry.name) || entry.name)) await rm(path, { recursive: true })
      else if (entry.isDirectory()) await sanitize(path)
      else if (entry.isFile()) await chmod(path, mode | 0o400)
    }
  }

  async function visit(parent: string): Promise<void> {
    for (const name of (await readdir(join(download, parent))).toSorted()) {
      const path = join(parent, name)
      const source = join(download, path)
      const isFolder = statsOf(source)?.isDirectory() === true
      if (!needsReview(source, path)) {
        if (isFolder) await visit(path)
      } else if (await isSame(source, join(folder, path)).catch(() => false)) await rm(source)
      else {
        await mkdir(dirname(join(quarantine, path)), { recursive: true })
        await rename(source, join(quarantine, path))
        paths.push(isFolder ? `${path}/` : path)
      }
    }
  }

  await sanitize(download)
  await visit('')
  return paths.length === 0 ? undefined : { folder: quarantine, paths }
}

/**
 * Moves results into the user's folder. It replaces a file only if that is unchanged since the upload, deletes nothing,
 * and never writes through a symbolic link. Repeating it with the same results changes nothing.
 */
export async function mergeResults({ download, folder, stamps, backup, job }: MergeInput): Promise<MergedResults> {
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
    if (await isSame(source, local)) return true
    // After the comparison, during which the user may have saved the file.
    const ours = statsOf(local)
    if (ours !== undefined && (!isOwnName || ours.isDirectory() || stamps.get(target) !== stampOf(ours))) return false
    // Of several fetches from a running job, the first replaces the user's own version.
    if (ours?.isFile() && statsOf(join(backup, target)) === undefined) {
      mkdirSync(dirname(join(backup, target)), { recursive: true, mode: 0o700 })
      linkOrCopy(local, join(backup, target))
    }
    await rename(source, local)
    if (isOwnName) fetched.push(target)
    if (ours !== undefined) replaced.push(target)
    return true
  }

  async function mergeFolder(path: string, target: string): Promise<void> {
    for (const name of (await readdir(join(download, path))).toSorted()) {
      await merge(join(path, name), join(target, name))
    }
  }

  await mergeFolder('', '')
  return { fetched, replaced, conflicts }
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
