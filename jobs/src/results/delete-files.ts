import { cpSync, mkdirSync, readdirSync, renameSync, rmdirSync, rmSync, utimesSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { ifAccessible, pathsIn, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import { endOf, type JobStatus } from '../cluster/job-status.ts'
import type { JobsDeps } from '../deps.ts'
import { statePath } from '../laptop/local-state.ts'
import { CACHE_NAMES, stampOf, versionOf } from '../laptop/project-files.ts'
import { statsOf } from '../laptop/project-state.ts'

/** A folder, and what a job was given of it. See `ProjectFiles`. */
export interface Given {
  readonly folder: string
  readonly stamps: ReadonlyMap<string, string>
  readonly versions: ReadonlyMap<string, string>
}

/** What a job's deletions would do to the user's folder. */
export interface Deletions {
  /** Files and links. */
  readonly files: readonly string[]
  /** These go only if they are empty then. */
  readonly folders: readonly string[]
  /** Files that stay, because she has changed them. */
  readonly changed: readonly string[]
}

/** How long deleted files are kept. */
export const KEPT_DAYS = 30

/** Whether a job's command has ended by itself. A lost, canceled, stopped or running job deletes nothing. */
export function hasRecordedExit(status: JobStatus): boolean {
  const hasCode = status.state === 'COMPLETED' || (/^(FAILED|UNKNOWN)$/.test(status.state) && status.code !== undefined)
  return hasCode && endOf(status) !== undefined
}

/** Selects what may be deleted. @param paths - untrusted */
export function planDeletions({ folder, stamps, versions }: Given, paths: readonly string[]): Deletions {
  const [files, folders, changed]: [string[], string[], string[]] = [[], [], []]
  for (const path of new Set(paths)) {
    const stats = statsOf(join(folder, path))
    if (!stamps.has(path) || stats === undefined || !isInRealFolders(folder, path)) continue
    // A credential that she has sent has a suffix.
    const version = versions.get(path)?.replace(/!$/, '')
    if (stats.isDirectory()) (version === undefined ? folders : changed).push(path)
    else if (version === undefined)
      (stats.isSymbolicLink() && stamps.get(path) === stampOf(stats) ? files : changed).push(path)
    else (version === versionOf(stats) ? files : changed).push(path)
  }
  return { files, folders, changed }
}

function isInRealFolders(folder: string, path: string): boolean {
  return withParents(dirname(path)).every((parent) => statsOf(join(folder, parent))?.isDirectory())
}

/** Moves files to a backup folder, and removes the folders that are empty then. It checks each path again. */
export function applyDeletions(given: Given, paths: readonly string[], backup: string): Deletions {
  const deletions = planDeletions(given, paths)
  for (const path of deletions.files) {
    mkdirSync(dirname(join(backup, path)), { recursive: true, mode: 0o700 })
    move(join(given.folder, path), join(backup, path))
  }
  for (const path of deletions.folders.toSorted().toReversed()) {
    const folder = join(given.folder, path)
    // The job never had these.
    if (readdirSync(folder).every((name) => CACHE_NAMES.includes(name) && name !== '.ipynb_checkpoints'))
      for (const cache of pathsIn(folder)) rmSync(cache, { recursive: true })
    ifAccessible(() => rmdirSync(folder))
  }
  return deletions
}

/** Moves a file, a link or a folder, also to another disk. The source goes only once the copy is whole. */
export function move(source: string, target: string): void {
  try {
    renameSync(source, target)
  } catch (error) {
    if (systemCode(error) !== 'EXDEV') throw error
    rmSync(target, { recursive: true, force: true })
    cpSync(source, target, { recursive: true, preserveTimestamps: true, verbatimSymlinks: true })
    rmSync(source, { recursive: true })
  }
}

/** Returns the folder for the files that a run deletes. */
export function deletedFolderOf(deps: JobsDeps, run: string): string {
  return statePath(deps, `deleted/${run}`)
}

/** Starts the time for which a run's deleted files are kept. */
export function startRetention(deps: JobsDeps, run: string): void {
  const now = deps.clock.now() / 1000
  mkdirSync(deletedFolderOf(deps, run), { recursive: true, mode: 0o700 })
  utimesSync(deletedFolderOf(deps, run), now, now)
}

/** Removes the deleted files whose time is over. */
export function expireDeleted(deps: JobsDeps): void {
  for (const folder of pathsIn(statePath(deps, 'deleted')))
    if (deps.clock.now() - Number(statsOf(folder)?.mtimeMs) > KEPT_DAYS * DAY_MS)
      rmSync(folder, { recursive: true, force: true })
}
