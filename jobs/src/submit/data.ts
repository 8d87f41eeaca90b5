import { existsSync, statSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, relative, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatFirst } from '@muster/protocol/format/count.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, matchLocations, pathBelow, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import type { MountRequest } from '../cluster/requests.ts'
import type { JobsDeps } from '../deps.ts'
import { isRedirected, type OutsidePath } from '../laptop/consent.ts'
import type { UploadGate } from '../laptop/gate.ts'
import type { JobRepositories } from '../laptop/job-repositories.ts'
import type { Library } from '../laptop/libraries.ts'
import { projectOnCluster, readSynced } from '../laptop/local-state.ts'
import type { ListOptions, ProjectFiles } from '../laptop/project-files.ts'
import { readProjectState } from '../laptop/project-state.ts'
import { readWritten } from '../laptop/written-files.ts'

/** A file or folder that a job gets beside the project's own files. */
export interface Attachment extends OutsidePath {
  /** Its path in the job, relative to the project. It may start with `..`. */
  readonly name: string
  /** By default, it is a copy as far as that is cheap, so that the job can write there as it could on the laptop. */
  readonly kind?: MountRequest['kind']
  /** For `packages`, the files to send. */
  readonly only?: readonly string[]
}

/** Files that are uploaded once, and that all runs share. */
export interface Dataset {
  readonly id: string
  /** A real path. */
  readonly folder: string
  readonly files: ProjectFiles
  readonly mounts: readonly Pick<MountRequest, 'name' | 'inner' | 'kind'>[]
}

/** An object or a prefix of `--data s3://…`. */
export interface Bucket {
  readonly name: string
  /** `BUCKET/KEY` */
  readonly location: string
}

/** All that a job finds in its folder. */
export interface JobInput {
  /** The real path of the project. */
  readonly folder: string
  /** Where the command starts, relative to the project. */
  readonly subfolder: string
  /** When the files were listed, in epoch milliseconds. */
  readonly listedAt: number
  readonly files: ProjectFiles
  readonly datasets: readonly Dataset[]
  readonly buckets: readonly Bucket[]
  /** The real paths of --data, and the paths at which the job has that. No result is written there. */
  readonly readOnly: readonly string[]
  readonly repositories?: JobRepositories
}

/** A larger folder is copied for each job only if the user has allowed writing to it. workspace.py has the same limit. */
const MAX_COPIED_BYTES = 50e6
/** A large folder with more files is linked as a whole, because a link for each file would delay every job. */
const MAX_LINKED_FILES = 2000
const MAX_LIBRARY_BYTES = 300e6
const MAX_NAMED_LIBRARIES = 4

const contains = (outer: string, inner: string) => matchLocations([outer])(followLinks(inner))

/** Lists the project, and what --data names. @throws {CliError} usage, bad-file */
export async function listInput(deps: JobsDeps, gate: UploadGate, data: readonly string[]): Promise<JobInput> {
  const { root } = gate
  const start = followLinks(deps.environment.workingFolder)
  const subfolder = relative(root, start)
  if (contains(root, deps.environment.home)) {
    throw new CliError('usage', 'This would copy your whole home folder, including your keys, to the cluster', {
      hint: "Change to your project's folder, or use --no-copy.",
    })
  }
  const { urls = [], paths = [] } = Object.groupBy(new Set(data), (text) =>
    /^[a-z]\w*:\/\//.test(text) ? 'urls' : 'paths',
  )
  const buckets = urls.map(parseBucket).map((location) => ({ name: join(subfolder, basename(location)), location }))
  const named = paths.map((text) => {
    const path = resolve(start, text)
    if (!existsSync(path) || contains(path, start) || contains(path, deps.environment.home)) {
      const problem = existsSync(path) ? 'contains this folder or your home' : 'does not exist on this computer'
      throw new CliError('usage', `${printable(path)} ${problem}`, { hint: 'Name the file or folder with the data.' })
    }
    const name = pathBelow(root, path) ?? join(subfolder, basename(path))
    return { name, text, path, real: followLinks(path), reason: `${text} links to it`, kind: 'link' as const }
  })
  const { linked = [], typed = [] } = Object.groupBy(named, ({ path, real }) =>
    isRedirected(root, path) && !contains(root, real) ? 'linked' : 'typed',
  )
  const allowed = new Set([...typed, ...gate.consent.require(linked)])

  const listedAt = deps.clock.now()
  const files = await listFiles(deps, gate, root, root, {
    // A link to the data, as in data -> /mnt/data, gives way to it too.
    isListed: (entry) => !named.some(({ name, real }) => name === entry && followLinks(join(root, name)) === real),
  })
  const distinct = [...new Map(named.map((one) => [one.path, one])).values()].filter((one) => allowed.has(one))
  requireFreeNames(
    [...distinct, ...buckets].map(({ name }) => name),
    files,
  )
  // Her scripts may use the relative path that she has typed.
  const beside = distinct
    .filter(({ path, text }) => !isAbsolute(text) && pathBelow(root, path) === undefined)
    .map((one) => ({ ...one, name: relative(root, one.path) }))
  const readOnly = distinct.flatMap(({ name, real }) => [real, join(root, name)])
  return await attach(deps, gate, { folder: root, subfolder, listedAt, files, datasets: [], buckets, readOnly }, [
    ...distinct,
    ...beside,
  ])
}

function requireFreeNames(names: readonly string[], files: ProjectFiles): void {
  for (const [at, name] of names.entries()) {
    const others = [...names.toSpliced(at, 1), ...files.links.keys()]
    const taken = files.stamps.has(name) ? name : others.find((other) => pathBelow(other, name) !== undefined)
    if (taken === undefined) continue
    throw new CliError('usage', printable(`The data cannot appear as ${name}, because the job already has ${taken}`), {
      hint: 'Rename one of them, or list the one in this folder in .musterignore.',
    })
  }
}

/** Adds files that the user has named or consented to. Single files from one folder become one dataset. */
export async function attach(
  deps: JobsDeps,
  gate: UploadGate,
  input: JobInput,
  attachments: readonly Attachment[],
): Promise<JobInput> {
  const names = new Set([...input.datasets.flatMap(({ mounts }) => mounts), ...attachments].map(({ name }) => name))
  const outermost = [...new Map(attachments.map((one) => [one.name, one])).values()].filter(
    ({ name }) => !withParents(dirname(name)).some((parent) => names.has(parent)),
  )
  const isFolder = ({ real }: Attachment) => statSync(real).isDirectory()
  const keyOf = (one: Attachment) => {
    const isWhole = one.only === undefined && (isFolder(one) || one.kind === 'link')
    return isWhole ? `${one.real}\0` : `${isFolder(one) ? one.real : dirname(one.real)}\0${gate.root}`
  }
  const datasets = [...input.datasets]
  for (const [key, members] of Map.groupBy(outermost, keyOf)) {
    const [first] = members as [Attachment]
    const folder = isFolder(first) ? first.real : dirname(first.real)
    const own = new Set(members.map(({ real }) => basename(real)))
    const single = isFolder(first) ? undefined : { isListed: (path: string) => own.has(path), isIgnoring: false }
    const files = await listFiles(
      deps,
      gate,
      key,
      folder,
      first.only ? gate.selectInstalled(folder, first.only) : single,
    )
    const sent = members.filter(({ real }) => !files.withheld.includes(relative(folder, real)))
    if (sent.length === 0) continue
    const mounts = sent.map(({ name, real, kind = chooseKind(gate, real, files) }) => ({
      name,
      kind,
      inner: relative(folder, real),
    }))
    datasets.push({ id: projectOnCluster(deps, gate.host, key), folder, files, mounts })
  }
  return { ...input, datasets }
}

/** Adds shared libraries of this computer's system, unless they are too large. */
export async function attachLibraries(
  deps: JobsDeps,
  gate: UploadGate,
  input: JobInput,
  libraries: readonly Library[],
): Promise<JobInput> {
  if (libraries.length === 0) return input
  const names = formatFirst(
    libraries.map(({ name }) => name),
    MAX_NAMED_LIBRARIES,
  )
  const problem = `${gate.host} lacks ${names}, which this folder's programs need`
  const bytes = libraries.reduce((sum, one) => sum + one.bytes, 0)
  if (bytes > MAX_LIBRARY_BYTES) {
    deps.terminal.warn(
      `${problem}. Yours are too large to send (${formatBytes(bytes)}), so use --container or an environment.yml.`,
    )
    return input
  }
  deps.terminal.note(`${problem}. The job gets this computer's.`)
  return await attach(
    deps,
    gate,
    input,
    libraries.map((one) => ({ ...one, reason: '', kind: 'library' })),
  )
}

function chooseKind(gate: UploadGate, real: string, { bytes, fileCount }: ProjectFiles): MountRequest['kind'] {
  if (bytes <= MAX_COPIED_BYTES || gate.writeConsent.covers(real)) return 'copy'
  return statSync(real).isDirectory() && fileCount <= MAX_LINKED_FILES ? 'partial-copy' : 'link'
}

async function listFiles(deps: JobsDeps, gate: UploadGate, key: string, folder: string, options?: ListOptions) {
  const synced = await readSynced(deps, projectOnCluster(deps, gate.host, key))
  const { ignoredResults } = await readProjectState(deps, folder)
  return gate.list(folder, { ...options, synced, included: ignoredResults }, await readWritten(deps, folder))
}

function parseBucket(url: string): string {
  const location = /^s3:\/\/(\w[\w.-]*(\/[^\p{Cc}]*?)??)\/*$/u.exec(url)?.[1]
  if (location !== undefined && !/\/\.\.?(\/|$)/.test(location)) return location
  throw new CliError('usage', '--data takes a path on this computer, or s3://BUCKET/PREFIX', {
    hint: "Download from other places in the job's command.",
  })
}

/** Returns where a job finds an absolute path of this computer, relative to the project. Undefined if it is not copied. */
export function pathInJob({ folder: root, files, datasets }: JobInput, path: string): string | undefined {
  const real = followLinks(path)
  for (const dataset of datasets) {
    const inner = pathBelow(dataset.folder, real)
    if (inner === undefined || (inner !== '' && !dataset.files.stamps.has(inner))) continue
    const mount = dataset.mounts.find((one) => one.kind !== 'packages' && ['', inner].includes(one.inner))
    if (mount !== undefined) return pathBelow(root, path) ?? join(mount.name, mount.inner === '' ? inner : '')
  }
  const inner = pathBelow(root, real)
  return inner !== undefined && files.stamps.has(inner) ? (pathBelow(root, path) ?? inner) : undefined
}
