import { existsSync, lstatSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Environment } from '@muster/runtime/workstation/environment.ts'
import { followLinks, pathBelow, pathsIn, readStart, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import { type GitFolders, ifGitSucceeds, openGit, recordsOf } from './git.ts'
import { findRepositoryTop } from './project-root.ts'

/** The commit that a project is at. */
export interface Repository {
  readonly commit: string
  /** The commit's day in UTC, as YYYY-MM-DD. */
  readonly date: string | undefined
  readonly isClone: boolean
  /** The files that are as they were committed, relative to the project. */
  readonly unmodified: Pick<ReadonlySet<string>, 'has'>
}

/** What git shows for a version that was not sent, in a job that 0.5.0 has submitted. */
export const PLACEHOLDER = 'This version of the file was not sent to the cluster.'

/** Undefined outside a repository, and before its first commit. */
export function readRepository(environment: Environment, root: string): Repository | undefined {
  const top = findRepositoryTop(environment)
  const folders = top === undefined ? undefined : findGitFolders(top)
  // On a Mac without developer tools, git opens a dialog, so it is not started without a repository.
  if (folders === undefined) return undefined
  const git = openGit(environment, folders.top)
  const query = (...args: readonly string[]) => recordsOf(ifGitSucceeds(() => git(args)))[0]
  const [seconds, commit] = query('rev-list', '--timestamp', '--max-count=1', 'HEAD', '--')?.split(' ') ?? []
  if (commit === undefined) return undefined
  function isUnmodified(path: string): boolean {
    const inner = relative(folders?.top ?? root, join(root, path))
    const committed = query('rev-parse', '--verify', `HEAD:${inner}`)
    return committed !== undefined && committed === query('hash-object', '--no-filters', '--', inner)
  }
  return {
    commit,
    date: /^\d{1,10}$/.test(seconds ?? '') ? isoTime(Number(seconds) * 1000).slice(0, 10) : undefined,
    isClone: /^\[remote /m.test(readStart(join(folders.common, 'config'))),
    unmodified: { has: isUnmodified },
  }
}

/** Whether git tracks any file in a folder of the repository at `top`. If git cannot tell, it may. */
export function tracksFiles(environment: Environment, top: string, folder: string): boolean {
  if (findGitFolders(top) === undefined) return true
  const args = ['ls-files', '--', `:(top,literal)${relative(top, folder)}`]
  return ifGitSucceeds(() => openGit(environment, top)(args))?.length !== 0
}

/** Undefined if the folder borrows another repository's objects, which could be any of the user's. */
export function findGitFolders(top: string): GitFolders | undefined {
  const entry = join(top, '.git')
  const own = followPointer(entry)
  const isWorktree = pathBelow(top, own) === undefined && resolve(own, readStart(join(own, 'gitdir')).trim()) === entry
  const isSubmodule = withParents(dirname(top)).some(
    (one) => pathBelow(join(followPointer(join(one, '.git')), 'modules'), own) !== undefined && findGitFolders(one),
  )
  const common = followLinks(resolve(own, readStart(join(own, 'commondir')).trim()))
  if (common !== (isWorktree ? dirname(dirname(own)) : own) || !(own === entry || isWorktree || isSubmodule))
    return undefined
  const objects = join(common, 'objects')
  const parts = [objects, ...pathsIn(objects), ...pathsIn(join(objects, 'pack'))]
  const hasLinks = parts.some((path) => lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() !== false)
  return hasLinks || existsSync(join(objects, 'info/alternates')) ? undefined : { top, own, common }
}

function followPointer(entry: string): string {
  const pointer = /^gitdir: (.*)/.exec(readStart(entry))?.[1]
  return followLinks(pointer === undefined ? entry : resolve(dirname(entry), pointer))
}
