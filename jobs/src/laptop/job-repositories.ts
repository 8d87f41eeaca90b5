import { appendFileSync, existsSync, mkdtempDisposableSync, readFileSync, readlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import type { Environment } from '@muster/runtime/workstation/environment.ts'
import { readStart } from '@muster/runtime/workstation/inspect-file.ts'
import { createScratch, type Git, type GitFolders, ifGitSucceeds, joinRecords, openGit, recordsOf } from './git.ts'
import { groupBlobs, listWithTrees, type ObjectSet } from './git-objects.ts'
import { type Sending, selectBlobs, selectHistory, selectOlderBlobs } from './git-selection.ts'
import { readSource } from './git-source.ts'
import { copyIndex, type Staging, type Version } from './git-staging.ts'
import { shortHash } from './local-state.ts'
import { IGNORE_FILE, isEnvironment } from './project-files.ts'
import { findRepositoryTop } from './project-root.ts'
import { findGitFolders } from './repository.ts'

/*
 * A job's repository is a partial clone: it has the commits and trees of HEAD's history, and the committed and staged versions
 * of the uploaded files. Any git answers from that as on this computer, or fails on an object that is missing.
 */

/** The repository around a project, and those inside it. Paths are relative to the project. */
export interface JobRepositories {
  /** All but their objects. */
  readonly files: ReadonlyMap<string, Buffer>
  readonly objects: readonly ObjectSet[]
  /** The edited files of which the job lacks the staged or the committed version. */
  readonly unrestorable: readonly string[]
}

/** git shows the name of a partial clone's source when it fails to fetch from it. */
const NOT_SENT = 'Muster did not send this part of the history. Add --git-history to muster run'
const UNREADABLE =
  'Muster could not send this repository. It needs git on your computer, and a clone with its own objects'
/** A file keeps only its size and its time in the job. */
const JOB_SETTINGS = {
  'core.checkStat': 'minimal',
  'core.trustctime': 'false',
  'gc.auto': '0',
  'submodule.active': '.',
}

/** Has git prepare the job's repositories. */
export function prepareRepositories(environment: Environment, sending: Sending): JobRepositories {
  const { gate, uploaded } = sending
  const inner = [...uploaded.stamps.keys()].filter((path) => !uploaded.versions.has(path) && !uploaded.links.has(path))
  const tops = [findRepositoryTop(environment) ?? [], gate.root, inner.map((path) => join(gate.root, path))].flat()
  const all = [...new Set(tops)].filter(hasRepository).map((top): JobRepositories => {
    const folders = findGitFolders(top)
    const prepared = folders && ifGitSucceeds(() => prepareRepository(environment, sending, folders))
    // Without any `.git`, a repository further up would answer in its place.
    const files = new Map([[relative(gate.root, join(top, '.git')), Buffer.from(`gitdir: ${UNREADABLE}\n`)]])
    return prepared ?? { files, objects: [], unrestorable: [] }
  })
  return {
    files: new Map(all.flatMap(({ files }) => [...files])),
    objects: all.flatMap(({ objects }) => objects),
    unrestorable: all.flatMap(({ unrestorable }) => unrestorable),
  }
}

function hasRepository(top: string): boolean {
  const entry = join(top, '.git')
  return existsSync(entry) && (existsSync(join(entry, 'HEAD')) || readStart(entry).startsWith('gitdir:'))
}

function prepareRepository(environment: Environment, sending: Sending, folders: GitFolders): JobRepositories {
  const { gate, uploaded, hasHistory } = sending
  const { top } = folders
  const inProject = matchPaths(top, gate.root)
  const source = readSource(openGit(environment, top), folders)
  const { head, branch, settings, shallow } = source
  function open(folder: string): Git {
    const git = createScratch(environment, folders, folder, source.isSha256)
    appendFileSync(join(folder, '.git/config'), formatSettings(settings))
    appendFileSync(join(folder, '.git/packed-refs'), joinRecords(source.references))
    if (shallow !== '') appendFileSync(join(folder, '.git/shallow'), shallow)
    return git
  }
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'muster-git-'))
  const [git, made] = [open(scratch.path), join(scratch.path, '.git')]

  const staging = copyIndex(git, { from: folders.own, to: made, head }, (path) => isAsHere(sending, inProject(path)))
  const { references, commits } = selectHistory(git, source, hasHistory)
  const isUploaded = ({ path }: Version) =>
    uploaded.versions.has(inProject(path)) || uploaded.links.has(inProject(path))
  const blobs = selectBlobs(git, sending, staging, isUploaded, source.filters)
  const sent = new Set(blobs)
  const rules = hasHistory && [...uploaded.versions].map((file) => (file[0].endsWith(IGNORE_FILE) ? file : file[0]))
  const objects: ObjectSet = {
    name: inProject('.git/objects/pack'),
    version: shortHash([head, references, shallow, blobs, rules, hasHistory && uploaded.withheld]),
    open,
    list: (packer) => [
      [...listWithTrees(packer, commits), ...references.map((line) => line.replace(/ .*/, ''))],
      ...groupBlobs(blobs),
      hasHistory ? selectOlderBlobs(packer, sending, commits, inProject, source.filters) : [],
    ],
  }

  const ownSettings = formatSettings({
    ...JOB_SETTINGS,
    // It would depend on the number of objects.
    'core.abbrev': String(source.abbreviation ?? 'auto'),
    'extensions.partialClone': NOT_SENT,
    // To find that a deleted file has not been renamed, git would need its content.
    ...(staging.deletesOnly && { 'status.renames': 'false' }),
  })
  const files = Object.entries({
    HEAD: branch === undefined ? `${head}\n` : `ref: ${branch}\n`,
    config: readFileSync(join(made, 'config'), 'utf8') + ownSettings,
    index: readFileSync(join(made, 'index')),
    'packed-refs': joinRecords(references),
    // git requires this folder.
    'refs/.keep': '',
    'info/exclude': listExcluded(environment, sending, top, staging, source.excludes),
    ...(shallow !== '' && { shallow }),
  })
  const lacking = staging.earlier.filter((version) => isUploaded(version) && !sent.has(version.id))
  return {
    files: new Map(files.map(([name, content]) => [inProject(`.git/${name}`), Buffer.from(content)])),
    objects: [objects],
    unrestorable: [...new Set(lacking.map(({ path }) => inProject(path)))],
  }
}

/** Returns the function that makes a path below git's top relative to the project. */
function matchPaths(top: string, root: string): (path: string) => string {
  return top === root ? (path) => path : (path) => relative(root, join(top, path))
}

function isAsHere({ gate, uploaded, isRewritten }: Sending, path: string): boolean {
  const target = uploaded.links.get(path)
  if (target === undefined) return uploaded.stamps.has(path) && !isRewritten(path)
  return !uploaded.outsideLinks.includes(path) && target === readlinkSync(join(gate.root, path))
}

function formatSettings(settings: Readonly<Record<string, string>>): string {
  const lines = Object.entries(settings).map(([key, value]) => {
    const [section, name] = key.split('.')
    return `[${section}]\n\t${name} = "${value.replaceAll(/["\\]/g, '\\$&')}"`
  })
  return joinRecords(lines)
}

/** Returns the user's own patterns, and the paths that git ignores here by rules that are not sent. */
function listExcluded(
  environment: Environment,
  sending: Sending,
  top: string,
  { unedited }: Staging,
  excludes: string,
): string {
  const { gate, uploaded, mounted } = sending
  const [git, inProject] = [openGit(environment, top), matchPaths(top, gate.root)]
  const [named] = recordsOf(ifGitSucceeds(() => git(['config', '--global', '--path', 'core.excludesFile'])))
  const usual = join(environment.variables['XDG_CONFIG_HOME'] || join(environment.home, '.config'), 'git/ignore')
  const isInJob = (path: string) =>
    uploaded.stamps.has(path) || mounted.includes(path) || isEnvironment(join(gate.root, path))
  const ignored = recordsOf(git(['ls-files', '-z', '--others', '--ignored', '--exclude-standard', '--directory']), '\0')
    .map((path) => path.replace(/\/$/, ''))
    .filter((path) => isInJob(inProject(path)))
  // A tracked folder of data is a link in the job.
  const linked = mounted
    .map((name) => relative(top, join(gate.root, name)))
    .filter((folder) => unedited.some(({ path }) => path.startsWith(`${folder}/`)))
  const patterns = [...ignored, ...linked]
    .filter((path) => !/[\r\n]/.test(path))
    .map((path) => `/${path.replaceAll(/[\\*?[ ]/g, '\\$&')}`)
  return joinRecords([readStart(named ?? usual), excludes, ...patterns])
}
