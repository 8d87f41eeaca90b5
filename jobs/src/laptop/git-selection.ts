import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { searchableText } from '@muster/protocol/encoding/text.ts'
import { hasCredentialName } from '@muster/runtime/workstation/credential-patterns.ts'
import { pathBelow, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import type { UploadGate } from './gate.ts'
import { type Git, GitError, ifGitSucceeds, joinRecords, recordsOf } from './git.ts'
import type { Source } from './git-source.ts'
import type { Staging, Version } from './git-staging.ts'
import { matchIgnored, type ProjectFiles } from './project-files.ts'

/** What decides how much of a repository is sent. Paths are relative to the project. */
export interface Sending {
  readonly gate: UploadGate
  readonly uploaded: ProjectFiles
  /** Where the job has data instead of uploaded files. */
  readonly mounted: readonly string[]
  /** Whether Muster changes a file in the job's copy, which git must not count as an edit. */
  isRewritten(path: string): boolean
  /** Whether the job gets all branches and tags, and the earlier versions of files. */
  readonly hasHistory: boolean
}

/** `commits` and `blobBytes` hold without --git-history. */
const MAX = { commits: 10_000, blobBytes: 20e6, searchedBytes: 2 ** 23 } as const
const SEARCHED_START = 2 ** 20

/** A branch or a tag is sent if its commit is. */
export function selectHistory(git: Git, { head, references, replaced }: Source, hasHistory: boolean) {
  const peeled = references.map((line) => line.replace(/ .*/, '^{commit}'))
  const tips =
    peeled.length === 0 ? [] : recordsOf(git(['cat-file', '--batch-check=%(objectname)'], joinRecords(peeled)))
  const all = [head ?? [], tips.filter((tip) => !tip.includes(' '))].flat()
  const latest = () => (head === undefined ? [] : listLatestCommits(git, head))
  const commits = hasHistory && all.length > 0 ? recordsOf(git(['rev-list', '--stdin'], joinRecords(all))) : latest()
  if (commits.some((id) => replaced.has(id))) throw new GitError('"git replace" has changed the history')
  const isSent = new Set(commits)
  return { commits, references: references.filter((_, at) => isSent.has(tips[at] ?? '')) }
}

/** A version that equals an uploaded file has passed the gate already. */
export function selectBlobs(
  git: Git,
  { gate, hasHistory }: Sending,
  { unedited, earlier }: Staging,
  isUploaded: (version: Version) => boolean,
  filters: ReadonlySet<string>,
): readonly string[] {
  function measure(versions: readonly Version[]): ReadonlyMap<string, number> {
    const ids = withoutFiltered(git, versions.filter(isUploaded), filters).map(({ id }) => id)
    const sizes = ids.length === 0 ? new Map() : measureBlobs(git, ids)
    return hasHistory ? sizes : selectSmallest(sizes)
  }
  // Sorted, they are the same whether or not a file has been edited.
  return [
    ...new Set([...measure(unedited).keys(), ...screenBlobs(git, measure(earlier), gate.isCredential)]),
  ].toSorted()
}

/** The job has no filters, such as Git LFS, so it would take what they store for the file's content. */
function withoutFiltered(git: Git, versions: readonly Version[], filters: ReadonlySet<string>): readonly Version[] {
  if (filters.size === 0 || versions.length === 0) return versions
  const paths = versions.map(({ path }) => path)
  const fields = git(['check-attr', '-z', '--stdin', 'filter'], joinRecords(paths, '\0')).toString().split('\0')
  return versions.filter((_, at) => !filters.has(fields[3 * at + 2] ?? ''))
}

/** Selects the versions of the files that are uploaded, or would be if they still existed. Each is `ID PATH`. */
export function selectOlderBlobs(
  git: Git,
  { gate, uploaded }: Sending,
  commits: readonly string[],
  inProject: (path: string) => string,
  filters: ReadonlySet<string>,
): readonly string[] {
  const isIgnored = matchIgnored(gate.root)
  function maySend(path: string): boolean {
    if (uploaded.stamps.has(path)) return true
    const file = join(gate.root, path)
    if (pathBelow(gate.root, file) === undefined || existsSync(file) || isIgnored(path)) return false
    const parents = withParents(dirname(path)).filter((parent) => parent !== '.')
    const isLeftOut = (parent: string) => existsSync(join(gate.root, parent)) && !uploaded.stamps.has(parent)
    const isDeclined = withParents(file).some((one) => gate.decisions.get(['private', one]) === false)
    return !(
      isDeclined ||
      hasCredentialName(path, false) ||
      parents.some((one) => isLeftOut(one) || hasCredentialName(one, true))
    )
  }
  const versions = listVersions(git, commits)
  const { allowed = [], withheld = [] } = Object.groupBy(new Set(versions.map(({ path }) => path)), (path) =>
    maySend(inProject(path)) ? 'allowed' : 'withheld',
  )
  const gone = allowed.filter((path) => !uploaded.stamps.has(inProject(path)))
  const ignored = ifGitSucceeds(() => git(['check-ignore', '-z', '--no-index', '--stdin'], joinRecords(gone, '\0')))
  const refused = new Set([...withheld, ...recordsOf(ignored, '\0')])
  // A secret stays one under an earlier name.
  const secrets = new Set(versions.filter(({ path }) => refused.has(path)).map(({ id }) => id))
  const others = versions.filter(({ id }) => !secrets.has(id))
  const paths = new Map(withoutFiltered(git, others, filters).map(({ id, path }) => [id, path.replaceAll('\n', '')]))
  return screenBlobs(git, measureBlobs(git, [...paths.keys()]), gate.isCredential).map((id) => `${id} ${paths.get(id)}`)
}

/** Lists the latest commits. The oldest of them keep their parents, so that git fails there, and sees no beginning. */
function listLatestCommits(git: Git, head: string): readonly string[] {
  const commits = recordsOf(git(['rev-list', `--max-count=${MAX.commits}`, head, '--']))
  if (commits.length < MAX.commits) return commits
  // `git describe` would carry on without the commits that it has to count.
  const since = [[], ['--tags']].flatMap((options) => {
    const [tag] = recordsOf(ifGitSucceeds(() => git(['describe', ...options, '--abbrev=0', head])))
    return tag === undefined ? [] : recordsOf(git(['rev-list', '--boundary', head, `^refs/tags/${tag}`, '--']))
  })
  return [...new Set([...commits, ...since.map((line) => line.replace('-', ''))])]
}

/** Lists every version that these commits have added. */
function listVersions(git: Git, commits: readonly string[]): readonly Version[] {
  const options = ['--stdin', '-r', '-m', '--root', '-z', '--no-commit-id', '--diff-filter=d']
  const text = git(['diff-tree', ...options], joinRecords(commits)).toString()
  return Array.from(text.matchAll(/:\d+ \d+ \w+ (\w+) \w\0([^\0]+)\0/g), ([, id = '', path = '']) => ({ id, path }))
}

/** Returns the sizes of those blobs that this computer has. */
function measureBlobs(git: Git, ids: readonly string[]): ReadonlyMap<string, number> {
  const text = git(['cat-file', '--batch-check', '--buffer'], joinRecords([...new Set(ids)])).toString()
  return new Map(text.matchAll(/^(\w+) blob (\d+)$/gm).map(([, id = '', size]) => [id, Number(size)]))
}

/** Selects the smallest blobs, up to a total that delays no run much. */
function selectSmallest(sizes: ReadonlyMap<string, number>): ReadonlyMap<string, number> {
  const selected = new Map<string, number>()
  let capacity: number = MAX.blobBytes
  for (const [id, size] of [...sizes].toSorted((left, right) => left[1] - right[1])) {
    capacity -= size
    if (capacity >= 0) selected.set(id, size)
  }
  return selected
}

/** Returns the blobs that are no credentials. */
function screenBlobs(git: Git, sizes: ReadonlyMap<string, number>, isCredential: (text: string) => boolean) {
  const passed = new Set(sizes.keys())
  let total = 0
  const searched = [...sizes].filter(([, size]) => size <= MAX.searchedBytes)
  const batches = Map.groupBy(searched, ([, size]) => {
    total += size
    return Math.floor(total / MAX.blobBytes)
  })
  for (const batch of batches.values()) {
    const output = git(['cat-file', '--batch'], joinRecords(batch.map(([id]) => id)))
    let at = 0
    for (const [id, size] of batch) {
      const start = output.indexOf('\n', at) + 1
      if (isCredential(searchableText(output.subarray(start, start + Math.min(size, SEARCHED_START)))))
        passed.delete(id)
      at = start + size + 1
    }
  }
  return [...passed]
}
