import { copyFileSync, lstatSync, utimesSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pathsIn } from '@muster/runtime/workstation/inspect-file.ts'
import { type Git, joinRecords, recordsOf } from './git.ts'

/** One version of a file. Its path is relative to git's top. */
export interface Version {
  readonly id: string
  readonly path: string
}

/** What is staged, and how that differs from the commit and from the files. */
export interface Staging {
  /** The staged versions that equal their files. */
  readonly unedited: readonly Version[]
  /** The other staged or committed versions, each with the path that its file has now. */
  readonly earlier: readonly Version[]
  /** Whether the staged changes delete a file, and rename none. */
  readonly deletesOnly: boolean
}

/**
 * Gives a scratch repository a copy of the user's index, which git then adapts to the job.
 *
 * @param isAsHere - whether the job has a path exactly as this computer has it
 */
export function copyIndex(
  git: Git,
  { from, to, head }: { readonly from: string; readonly to: string; readonly head: string | undefined },
  isAsHere: (path: string) => boolean,
): Staging {
  for (const path of pathsIn(from).filter((one) => /^(index|sharedindex\.\w+)$/.test(basename(one)))) {
    const stats = lstatSync(path)
    // A link could lead to another repository's index.
    if (stats.isFile()) {
      copyFileSync(path, join(to, basename(path)))
      // By this time, git knows which files may have changed within the second in which they were staged.
      utimesSync(join(to, basename(path)), stats.atime, stats.mtime)
    } else if (head !== undefined) git(['read-tree', head])
  }
  // Looking into a submodule would run git with that one's configuration.
  const refresh = ['-q', '--unmerged', '--ignore-submodules', '--refresh']
  git(['update-index', '--no-split-index', '--no-untracked-cache', '--force-write-index', ...refresh])
  const edits = parseChanges(git(['diff-files', '-z', '--ignore-submodules']))
  const options = ['-z', '--cached', '--ignore-submodules']
  const compare = (...more: readonly string[]) =>
    head === undefined ? [] : parseChanges(git(['diff-index', ...options, ...more, head, '--']))
  const staged = compare()
  const hasDeletions = staged.some(({ status }) => status === 'D')
  const renames = hasDeletions ? compare('-M', '--diff-filter=R') : []

  const entries = recordsOf(git(['ls-files', '-z', '--stage']), '\0').map((record) => {
    const tab = record.indexOf('\t')
    const [, id = '', stage] = record.slice(0, tab).split(' ')
    return { id, path: record.slice(tab + 1), isMerged: stage === '0', record }
  })
  const statuses = new Map(edits.map(({ path, status }) => [path, status]))
  const { unedited = [], edited = [] } = Object.groupBy(entries, ({ path, isMerged }) =>
    isMerged && !statuses.has(path) ? 'unedited' : 'edited',
  )
  const update = (args: readonly string[], records: readonly string[]) =>
    records.length > 0 && git(['update-index', '-z', ...args], joinRecords(records, '\0'))
  // The job compares only sizes and times, which an edit may keep. An entry that is added again has neither.
  update(
    ['--index-info'],
    edited.filter(({ path, isMerged }) => isMerged && statuses.get(path) === 'M').map(({ record }) => record),
  )
  update(
    ['--skip-worktree', '--stdin'],
    unedited.map(({ path }) => path).filter((path) => !isAsHere(path)),
  )
  const earlier = [...edited, ...staged, ...renames].filter(({ id }) => /[^0]/.test(id))
  return { unedited, earlier, deletesOnly: hasDeletions && renames.length === 0 }
}

/** Returns the old version and the new path of each change. @see git-diff(1), "Raw output format" */
function parseChanges(output: Buffer) {
  const changes = output.toString().matchAll(/:\d+ \d+ (\w+) \w+ (?:R\d+\0[^\0]+|(\w))\0([^\0]+)\0/g)
  return Array.from(changes, ([, id = '', status = 'R', path = '']) => ({ id, status, path }))
}
