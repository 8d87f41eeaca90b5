import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, lstatSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { deflateSync } from 'node:zlib'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Environment } from '@muster/runtime/workstation/environment.ts'
import { followLinks, pathBelow, pathsIn, readStart, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import type { UploadGate } from './gate.ts'
import type { ProjectFiles } from './project-files.ts'
import { findRepositoryTop } from './project-root.ts'

/** The commit that a project is at. */
export interface Repository {
  readonly top: string
  readonly commit: string
  /** The commit's day in UTC, as YYYY-MM-DD. */
  readonly date: string | undefined
  readonly isClone: boolean
  /** The uploaded files that are as they were committed, relative to the project. */
  readonly unmodified: ReadonlySet<string>
  /** A minimal `.git` for the job, relative to the project. It has no remotes, hooks or earlier versions of files. */
  readonly files: ReadonlyMap<string, Buffer>
}

interface TreeEntry {
  readonly mode: number
  readonly type: string
  readonly id: string
  readonly path: string
}

interface GitObject {
  readonly id: string
  readonly header: string
  readonly content: Buffer
}

type Git = (args: readonly string[], input?: readonly string[]) => Buffer

const GIT_TIMEOUT_MS = 20_000
/** Bounds on what every submission carries. Beyond them, only `git rev-parse` and `git log -1` work in the job. */
const MAX = { commits: 2000, parents: 8, trees: 3000, comparedBytes: 2 ** 19, outputBytes: 2 ** 26 } as const

/**
 * Reads what a job needs for `git rev-parse`, `describe`, `log -1`, `status` and `diff`. Undefined outside a repository.
 *
 * The repository's configuration may be a stranger's, so git only reads references and objects. Comparing files would
 * run its filters, and fetching a missing object would run its transports.
 */
export function readRepository(
  environment: Environment,
  { root, isCredential }: UploadGate,
  uploaded: ProjectFiles,
): Repository | undefined {
  const top = findRepositoryTop(environment)
  const folders = top === undefined ? undefined : findGitFolders(top)
  // On a Mac without developer tools, git opens a dialog, so it is not started without a repository.
  if (top === undefined || folders === undefined) return undefined
  const git = openGit(environment, folders.own)
  const [commit = '', branch = ''] = linesOf(git(['rev-parse', 'HEAD', '--symbolic-full-name', 'HEAD']))
  if (!/^[0-9a-f]{40}$/.test(commit)) return undefined

  const history = readHistory(git, commit)
  const listed = listTree(git)
  const tree = listed.filter(({ type }) => type === 'tree').length > MAX.trees ? [] : listed
  const inProject = ({ path }: TreeEntry) => relative(root, join(top, path))
  const compared = tree.filter((entry) => (uploaded.stats.get(inProject(entry))?.size ?? Infinity) <= MAX.comparedBytes)
  const { same = [], edited = [] } = Object.groupBy(compared, ({ id, path }) =>
    blobId(readFileSync(join(top, path))) === id ? 'same' : 'edited',
  )
  const ids = [...tree.filter(({ type }) => type === 'tree'), ...edited].map(({ id }) => id)
  const earlierTrees = history.shallow.includes(commit) ? [] : listParentTrees(git)
  const objects = readObjects(git, [...history.objects, 'HEAD^{tree}', ...ids, ...earlierTrees]).filter(
    ({ header, content }) =>
      !header.startsWith('blob') || (content.length <= MAX.comparedBytes && !isCredential(content.toString())),
  )

  const isOnBranch = branch.startsWith('refs/heads/')
  const references = [...(isOnBranch ? [`${commit} ${branch}`] : []), ...history.tags]
  const isWithheld = (entry: TreeEntry) =>
    uploaded.outsideLinks.includes(inProject(entry)) ||
    (!uploaded.stamps.has(inProject(entry)) && existsSync(join(top, entry.path)))
  const files = new Map<string, string | Buffer>([
    ['HEAD', isOnBranch ? `ref: ${branch}\n` : `${commit}\n`],
    // Detecting renames would need earlier versions of files.
    ['config', '[core]\n\tfilemode = false\n[diff]\n\trenames = false\n'],
    ['packed-refs', references.map((line) => `${line}\n`).join('')],
    // git requires this folder.
    ['refs/.keep', ''],
    ['index', formatIndex(tree, isWithheld)],
  ])
  if (history.shallow.length > 0) files.set('shallow', `${history.shallow.join('\n')}\n`)
  for (const { id, header, content } of objects)
    files.set(
      `objects/${id.slice(0, 2)}/${id.slice(2)}`,
      deflateSync(Buffer.concat([Buffer.from(`${header}\0`), content])),
    )

  const seconds = /^committer .* (\d{1,10}) [+-]\d+$/m.exec(objects[0]?.content.toString() ?? '')?.[1]
  return {
    top,
    commit,
    date: seconds && isoTime(Number(seconds) * 1000).slice(0, 10),
    isClone: /^\[remote /m.test(readStart(join(folders.common, 'config'))),
    unmodified: new Set(same.map(inProject)),
    files: new Map(
      Array.from(files, ([name, content]) => [relative(root, join(top, '.git', name)), Buffer.from(content)]),
    ),
  }
}

/** Whether git tracks any file in a folder of the repository at `top`. If git cannot tell, it may. */
export function tracksFiles(environment: Environment, top: string, folder: string): boolean {
  const folders = findGitFolders(top)
  const git = folders && openGit(environment, folders.own)
  if (git === undefined) return true
  const listed = git(['ls-files', '--', `:(top,literal)${relative(top, folder)}`])
  return listed.length > 0 || git(['rev-parse', '--git-dir']).length === 0
}

/** Undefined if the folder borrows another repository's objects, which could be any of the user's. */
function findGitFolders(top: string): Readonly<Record<'own' | 'common', string>> | undefined {
  const entry = join(top, '.git')
  const pointer = /^gitdir: (.*)/.exec(readStart(entry))?.[1]
  const own = followLinks(pointer === undefined ? entry : resolve(top, pointer))
  const isWorktree = pathBelow(top, own) === undefined && resolve(own, readStart(join(own, 'gitdir')).trim()) === entry
  const isSubmodule = withParents(dirname(top)).some((one) => pathBelow(join(one, '.git/modules'), own) !== undefined)
  const common = followLinks(resolve(own, readStart(join(own, 'commondir')).trim()))
  if (common !== (isWorktree ? dirname(dirname(own)) : own) || !(own === entry || isWorktree || isSubmodule))
    return undefined
  const objects = join(common, 'objects')
  const parts = [objects, ...pathsIn(objects), ...pathsIn(join(objects, 'pack'))]
  const hasLinks = parts.some((path) => lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() !== false)
  return hasLinks || existsSync(join(objects, 'info/alternates')) ? undefined : { own, common }
}

/** A command that fails has no output. */
function openGit({ childEnv }: Environment, folder: string): Git {
  const env = { ...childEnv, GIT_ALLOW_PROTOCOL: '', GIT_NO_LAZY_FETCH: '1', GIT_NO_REPLACE_OBJECTS: '1' }
  // By itself, git would take any folder with HEAD, objects and refs for the repository.
  const options = [`--git-dir=${folder}`, '-c', 'core.fsmonitor=', '--no-pager']
  return (args, input = []) => {
    const limits = { timeout: GIT_TIMEOUT_MS, maxBuffer: MAX.outputBytes }
    const { status, stdout } = spawnSync('git', [...options, ...args], {
      ...limits,
      env,
      cwd: '/',
      input: input.join('\n'),
    })
    return status === 0 ? stdout : Buffer.alloc(0)
  }
}

const linesOf = (output: Buffer) => output.toString().split('\n').filter(Boolean)

/** Lists the commits back to the nearest tags, which `git describe` counts. The current one comes first. */
function readHistory(git: Git, commit: string): Readonly<Record<'objects' | 'tags' | 'shallow', readonly string[]>> {
  const [nearest] = linesOf(git(['describe', '--tags', '--abbrev=0', commit]))
  // Without --tags, only annotated ones count.
  const oldest = nearest && (linesOf(git(['describe', '--abbrev=0', commit]))[0] ?? nearest)
  const range = [`--max-count=${MAX.commits}`, '--boundary', commit, `^refs/tags/${oldest}`, '--']
  const between = oldest === undefined ? [] : linesOf(git(['rev-list', ...range]))
  // A tag is on the boundary, and so are the commits at which later branches began. All must be known as its ancestors.
  const boundary = between.filter((line) => line.startsWith('-')).map((line) => line.slice(1))
  const [base] = boundary.length > 1 ? linesOf(git(['merge-base', '--octopus', ...boundary])) : []
  const earlier = base === undefined ? [] : linesOf(git(['rev-list', ...range.with(3, `^${base}`)]))
  const commits = new Set([commit, ...[...between, ...earlier].map((line) => line.replace(/^-/, ''))])

  const format = '--format=%(objectname) %(refname) %(*objectname)'
  const tags = (nearest === undefined ? [] : linesOf(git(['for-each-ref', format, 'refs/tags'])))
    .map((line) => line.split(' '))
    .filter(([id = '', , tagged]) => commits.has(tagged || id))
  const lacksParent = ({ content }: GitObject) =>
    Array.from(content.toString().matchAll(/^parent (\w{40})$/gm)).some(([, parent = '']) => !commits.has(parent))
  return {
    objects: [...commits, ...tags.map(([id = '']) => id)],
    tags: tags.map(([id, name]) => `${id} ${name}`),
    shallow: readObjects(git, [...commits])
      .filter(lacksParent)
      .map(({ id }) => id),
  }
}

/** `git show -s`, as versioneer calls it, compares the commit's trees with these, although it prints no difference. */
function listParentTrees(git: Git): readonly string[] {
  const trees = linesOf(git(['rev-parse', 'HEAD^@']))
    .slice(0, MAX.parents)
    .flatMap((parent) => [
      `${parent}^{tree}`,
      ...(git(['ls-tree', '-r', '-d', '--full-tree', parent])
        .toString()
        .match(/(?<=^\d+ tree )\w{40}/gm) ?? []),
    ])
  return [...new Set(trees)].slice(0, MAX.trees)
}

/** Warns if a job's sources seem to read more of the history than it gets. */
export function warnAboutHistory(sources: readonly string[]): readonly string[] {
  const reading = /\bgit["', ]{1,4}(rev-list|shortlog|blame|log(?!.{0,200}(-(n ?)?|count=)1\b))\b/
  const command = reading.exec(sources.join('\n'))?.[1]
  return command
    ? [`The job has only the commits since the last tag, so "git ${command}" may print something else.`]
    : []
}

function listTree(git: Git): readonly TreeEntry[] {
  const text = git(['ls-tree', '-r', '-t', '-z', '--full-tree', 'HEAD']).toString()
  return Array.from(
    text.matchAll(/(\d+) (\w+) (\w{40})\t([^\0]+)\0/g),
    ([, mode = '', type = '', id = '', path = '']) => ({
      mode: Number.parseInt(mode, 8),
      type,
      id,
      path,
    }),
  )
}

/** @see git-cat-file(1), "Batch output" */
function readObjects(git: Git, names: readonly string[]): readonly GitObject[] {
  const output = git(['cat-file', '--batch'], [...new Set(names)])
  const objects: GitObject[] = []
  for (let at = 0; at < output.length; ) {
    const end = output.indexOf('\n', at) + 1 || output.length
    const [id = '', type, size] = output.toString('latin1', at, end - 1).split(' ')
    at = size === undefined ? end : end + Number(size) + 1
    if (size !== undefined) objects.push({ id, header: `${type} ${size}`, content: output.subarray(end, at - 1) })
  }
  return objects
}

function blobId(content: Buffer): string {
  return createHash('sha1').update(`blob ${content.length}\0`).update(content).digest('hex')
}

/**
 * Writes the index of a commit. git itself would run the repository's hooks for that.
 *
 * @param isWithheld - selects the files that git must assume unchanged, because the job does not get them
 * @see gitformat-index(5), version 2
 */
function formatIndex(tree: readonly TreeEntry[], isWithheld: (entry: TreeEntry) => boolean): Buffer {
  const entries = tree
    .filter(({ type }) => type !== 'tree')
    .map((entry) => {
      const name = Buffer.from(entry.path)
      const bytes = Buffer.alloc((62 + name.length + 8) & ~7)
      bytes.writeUInt32BE(entry.mode, 24)
      bytes.write(entry.id, 40, 'hex')
      bytes.writeUInt16BE((isWithheld(entry) ? 0x8000 : 0) | Math.min(name.length, 0xfff), 60)
      name.copy(bytes, 62)
      return bytes
    })
  const content = Buffer.concat([Buffer.from('DIRC\0\0\0\u0002\0\0\0\0'), ...entries])
  content.writeUInt32BE(entries.length, 8)
  return Buffer.concat([content, createHash('sha1').update(content).digest()])
}
