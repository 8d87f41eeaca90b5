import { join } from 'node:path'
import { followLinks, readStart } from '@muster/runtime/workstation/inspect-file.ts'
import { type Git, GitError, type GitFolders, ifGitSucceeds, joinRecords, recordsOf } from './git.ts'

/** What a job's repository takes from the user's, apart from objects and the index. */
export interface Source {
  /** Undefined before the first commit. */
  readonly head: string | undefined
  /** A full name. Undefined if HEAD is detached. */
  readonly branch: string | undefined
  /** The length of a short ID. */
  readonly abbreviation: number | undefined
  readonly isSha256: boolean
  readonly settings: Readonly<Record<string, string>>
  /** The names of the configured filters. */
  readonly filters: ReadonlySet<string>
  /** The branches and tags, as `ID NAME`. */
  readonly references: readonly string[]
  /** The objects for which `git replace` has put others. */
  readonly replaced: ReadonlySet<string>
  /** The texts of `info/exclude` and `shallow`. */
  readonly excludes: string
  readonly shallow: string
}

/** The settings that change git's answers, and that neither name a program nor hold a secret. */
const SETTINGS = new RegExp(
  `^(${[
    'core\\.(filemode|symlinks|ignorecase|precomposeunicode|autocrlf|eol|quotepath)',
    'diff\\.(renames|renamelimit|algorithm|context|noprefix|mnemonicprefix|ignoresubmodules)',
    'status\\.(renames|showuntrackedfiles)|log\\.(date|follow)|user\\.(name|email)',
  ].join('|')})$`,
)

/** Reads all that needs the repository's own configuration. @throws {GitError} */
export function readSource(git: Git, { common }: GitFolders): Source {
  const query = (...args: readonly string[]) => recordsOf(ifGitSucceeds(() => git(args)))
  const pairs = recordsOf(git(['config', '-z', '--list']), '\0').map((record) => {
    const [key = '', value = 'true'] = record.split('\n')
    return [key, value] as const
  })
  const [head] = query('rev-parse', '--verify', 'HEAD')
  const [short] = query('rev-parse', '--short', 'HEAD')
  const [branch] = query('symbolic-ref', 'HEAD')
  if (head === undefined && branch === undefined) throw new GitError('HEAD is not valid')
  const kinds = ['refs/heads', 'refs/tags', 'refs/remotes', 'refs/replace']
  const all = recordsOf(git(['for-each-ref', '--format=%(objectname) %(refname)', ...kinds]))
  return {
    head,
    branch,
    abbreviation: short?.length,
    isSha256: new Map(pairs).get('extensions.objectformat') === 'sha256',
    settings: Object.fromEntries(pairs.filter(([key]) => SETTINGS.test(key))),
    filters: new Set(pairs.flatMap(([key]) => /^filter\.(.*)\.\w+$/.exec(key)?.[1] ?? [])),
    references: all.filter((line) => !line.includes(' refs/replace/')),
    replaced: new Set(all.flatMap((line) => line.split(' refs/replace/')[1] ?? [])),
    excludes: readOwnFile(join(common, 'info/exclude')),
    shallow: joinRecords(readOwnFile(join(common, 'shallow')).match(/^[\da-f]{40,64}$/gm) ?? []),
  }
}

/** A link in a stranger's repository could lead to any file. */
function readOwnFile(path: string): string {
  return followLinks(path) === path ? readStart(path) : ''
}
