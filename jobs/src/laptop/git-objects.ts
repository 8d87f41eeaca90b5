import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { pathsIn } from '@muster/runtime/workstation/inspect-file.ts'
import { type Git, GitError, ifGitSucceeds, joinRecords, recordsOf } from './git.ts'
import { listProjectFiles, type ProjectFiles } from './project-files.ts'

/** The objects that a job gets of one repository. They are listed and packed only if the cluster lacks them. */
export interface ObjectSet {
  /** The folder of its packs in the job, relative to the project. */
  readonly name: string
  /** Changes whenever the objects do. */
  readonly version: string
  /** Creates a scratch repository in this folder. */
  open(folder: string): Git
  /** Returns groups of objects that are likely to be needed for equally long. Each ID may be followed by a path. */
  list(git: Git): readonly (readonly string[])[]
}

/** More small packs than `packs` are merged. */
const MAX = { packs: 50, packedBlobs: 2000 } as const

/** Lists commits with their trees. A partial clone may lack some of those. */
export function listWithTrees(git: Git, commits: readonly string[]): readonly string[] {
  const options = ['--objects', '--no-walk', '--filter=blob:none', '--missing=allow-any', '--stdin']
  return commits.length === 0 ? [] : recordsOf(git(['rev-list', ...options], joinRecords(commits)))
}

/** Splits blobs into groups, so that a commit replaces only a small pack. */
export function groupBlobs(ids: readonly string[]): readonly (readonly string[])[] {
  return [...Map.groupBy(ids, (_, at) => Math.floor(at / MAX.packedBlobs)).values()]
}

/**
 * Makes `folder/packs/N` hold exactly the objects of set N. The caller must hold the folder's lock.
 *
 * @returns that folder of packs, and its files
 * @throws {CliError} bad-file
 */
export function packObjects(
  sets: readonly ObjectSet[],
  folder: string,
): { readonly folder: string; readonly files: ProjectFiles } {
  const [packs, scratch] = [join(folder, 'packs'), join(folder, 'scratch')]
  for (const path of pathsIn(packs)) if (!(basename(path) in sets)) rmSync(path, { recursive: true })
  for (const [at, set] of sets.entries()) {
    rmSync(scratch, { recursive: true, force: true })
    try {
      const git = set.open(scratch)
      updatePacks(git, set.list(git), join(packs, String(at)))
    } catch (cause) {
      if (!(cause instanceof GitError)) throw cause
      const repository = printable(join(set.name, '../..'))
      throw new CliError('bad-file', `git cannot pack the history of ${repository}: ${cause.message}`, {
        cause,
        hint: 'Check the repository with "git fsck".',
      })
    }
  }
  // Their content has been screened, and Muster's own folder would count as a credential.
  const finder = { isLocation: () => false, isContent: () => false }
  return { folder: packs, files: listProjectFiles(packs, finder, { isIgnoring: false }) }
}

/**
 * Keeps each pack whose objects are all still wanted, so that only what is new is packed and sent.
 *
 * No pack is marked as a promisor's: git would then die in the middle of restoring a missing version, and leave an empty file.
 */
function updatePacks(git: Git, groups: readonly (readonly string[])[], folder: string): void {
  mkdirSync(folder, { recursive: true })
  const idOf = (line: string) => line.replace(/ .*/s, '')
  const desired = new Set(groups.flat().map(idOf))
  const packs = Map.groupBy(pathsIn(folder), (path) => path.replace(/\.\w+$/, ''))
  for (const [stem, paths] of packs) {
    const ids = packs.size > groups.length + MAX.packs ? [] : listPacked(git, stem)
    if (ids.length > 0 && ids.every((id) => desired.has(id))) for (const id of ids) desired.delete(id)
    else for (const path of paths) rmSync(path)
  }
  for (const group of groups) {
    const fresh = group.filter((line) => desired.delete(idOf(line)))
    // Searching for deltas pays only among the versions of one path.
    const window = fresh.some((line) => line.includes(' ')) ? [] : ['--window=0']
    git(
      ['pack-objects', '--quiet', '--non-empty', '--delta-base-offset', ...window, join(folder, 'pack')],
      joinRecords(fresh),
    )
  }
}

/** A command that was killed may have left half of a pack, which counts as empty. */
function listPacked(git: Git, stem: string): readonly string[] {
  if (!existsSync(`${stem}.pack`) || !existsSync(`${stem}.idx`)) return []
  const listing = ifGitSucceeds(() => git(['show-index'], readFileSync(`${stem}.idx`)))
  return recordsOf(listing).map((line) => line.split(' ')[1] ?? '')
}
