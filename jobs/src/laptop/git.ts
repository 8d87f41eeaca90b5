import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Environment } from '@muster/runtime/workstation/environment.ts'

/** Runs git, and returns its output. @throws {GitError} */
export type Git = (args: readonly string[], input?: string | Buffer) => Buffer

/** git is missing, or has failed. */
export class GitError extends Error {}

/** Where a repository is. */
export interface GitFolders {
  /** Its work tree. */
  readonly top: string
  /** Has HEAD and the index. */
  readonly own: string
  /** Has what all its work trees share. */
  readonly common: string
}

const LIMITS = { timeout: 600_000, maxBuffer: 2 ** 29 } as const

function bindGit(env: NodeJS.ProcessEnv, cwd: string, options: readonly string[]): Git {
  return (args, input = '') => {
    const { status, stdout, stderr, error } = spawnSync('git', [...options, ...args], { ...LIMITS, env, cwd, input })
    if (status !== 0) throw new GitError(printable(error?.message ?? stderr.toString().trim()))
    return stdout
  }
}

/**
 * Opens a repository whose configuration may be a stranger's. Its file system monitor and its transports are switched off.
 * A command that compares content or writes would still run its filters and hooks, and needs {@link createScratch}.
 */
export function openGit({ childEnv, variables }: Environment, top: string, cwd = top): Git {
  // These two decide where the user's own settings are.
  const { XDG_CONFIG_HOME, GIT_CONFIG_GLOBAL } = variables
  const env = { ...childEnv, XDG_CONFIG_HOME, GIT_CONFIG_GLOBAL, GIT_ALLOW_PROTOCOL: '', GIT_NO_LAZY_FETCH: '1' }
  // By itself, git would take any folder with HEAD, objects and refs for the repository.
  const options = [`--git-dir=${join(top, '.git')}`, `--work-tree=${top}`, '-c', 'core.fsmonitor=', '--no-pager']
  return bindGit(env, cwd, options)
}

/** Creates `folder/.git`, which reads another repository's objects and files, but nobody's configuration or hooks. */
export function createScratch({ childEnv }: Environment, source: GitFolders, folder: string, isSha256: boolean): Git {
  const env = { PATH: childEnv['PATH'], HOME: folder, GIT_CONFIG_NOSYSTEM: '1', GIT_DEFAULT_REF_FORMAT: 'files' }
  bindGit(env, '/', [])(['init', '--template=', ...(isSha256 ? ['--object-format=sha256'] : []), folder])
  writeFileSync(join(folder, '.git/objects/info/alternates'), `${join(source.common, 'objects')}\n`)
  return bindGit(env, source.top, [`--git-dir=${join(folder, '.git')}`, `--work-tree=${source.top}`])
}

/** Returns undefined if git fails. */
export function ifGitSucceeds<T>(query: () => T): T | undefined {
  try {
    return query()
  } catch (error) {
    if (error instanceof GitError) return undefined
    throw error
  }
}

/** Splits git's output into its records. */
export function recordsOf(output: Buffer | undefined, separator = '\n'): string[] {
  return (output ?? '').toString().split(separator).filter(Boolean)
}

/** Joins records for git's input. */
export function joinRecords(records: readonly string[], separator = '\n'): string {
  return records.map((record) => record + separator).join('')
}
