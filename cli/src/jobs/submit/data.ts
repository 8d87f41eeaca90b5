import { createHash } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, relative, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '../../cli-error.ts'
import type { CliDeps } from '../../deps.ts'
import { type Connection, reconnecting } from '../cluster/connection.ts'
import { encodeList, type HeadCall, headScript } from '../cluster/shell.ts'
import { upload } from '../cluster/transfer.ts'
import { openCredentialFinder } from '../laptop/credential-files.ts'
import { followLinks, matchLocations, withParents } from '../laptop/inspect-file.ts'
import { projectOf, readSynced, withFolderLock } from '../laptop/local-state.ts'
import { listProjectFiles, type ProjectFiles } from '../laptop/project-files.ts'

/** A file or folder of `--data`, which all runs share. */
export interface Dataset {
  /** Its path in the job's folder. */
  readonly name: string
  /** Its absolute path as the user gave it, and with links resolved. */
  readonly path: string
  readonly real: string
  readonly isFolder: boolean
  /** Relative to `real`, or for a single file to its folder. */
  readonly files: ProjectFiles
}

/** An object or a prefix of `--data s3://…`. */
export interface Bucket {
  readonly name: string
  /** `BUCKET/KEY` */
  readonly location: string
}

/** All that a job finds in its folder. */
export interface JobInput {
  readonly folder: string
  readonly files: ProjectFiles
  readonly datasets: readonly Dataset[]
  readonly buckets: readonly Bucket[]
}

/** Lists the working folder and the data. @param copySecret - credentials to copy @throws {CliError} usage, bad-file */
export async function listInput(
  deps: CliDeps,
  host: string,
  data: readonly string[],
  copySecret: readonly string[],
): Promise<JobInput> {
  const { workingFolder: folder, home } = deps.environment
  const contains = (outer: string, inner: string) => matchLocations([outer])(followLinks(inner))
  if (contains(folder, home)) {
    throw new CliError('usage', 'This would copy your whole home folder, including your keys, to the cluster', {
      hint: "Change to your project's folder, or use --no-copy.",
    })
  }
  const finder = await openCredentialFinder(deps)
  const allowed = copySecret.map((file) => resolve(folder, file))
  const isUrl = (text: string) => /^[a-z][a-z0-9]*:\/\//.test(text)
  const buckets = [...new Set(data)].filter(isUrl).map(parseBucket)
  const datasets: Dataset[] = []
  for (const path of new Set(data.filter((text) => !isUrl(text)).map((text) => resolve(folder, text)))) {
    if (!existsSync(path) || contains(path, folder) || contains(path, home)) {
      const problem = existsSync(path) ? 'contains this folder or your home' : 'does not exist on this computer'
      throw new CliError('usage', `${printable(path)} ${problem}`, { hint: 'Name the file or folder with the data.' })
    }
    const real = followLinks(path)
    const isFolder = statSync(real).isDirectory()
    const files = listProjectFiles(isFolder ? real : dirname(real), finder, allowed, {
      isListed: (entry) => isFolder || entry === basename(real),
      isIgnoring: isFolder,
      synced: await readSynced(deps, host, projectOf(deps, real)),
    })
    datasets.push({ name: pathBelow(folder, path) ?? basename(path), path, real, isFolder, files })
  }
  const files = listProjectFiles(folder, finder, allowed, {
    // A link to the data, as in data -> /mnt/data, gives way to it too.
    isListed: (entry) => !datasets.some(({ name, real }) => name === entry && followLinks(join(folder, name)) === real),
    synced: await readSynced(deps, host, projectOf(deps, folder)),
  })
  const names = [...datasets, ...buckets].map(({ name }) => name)
  for (const [at, name] of names.entries()) {
    const others = [...names.toSpliced(at, 1), ...files.links]
    const taken = files.stamps.has(name) ? name : others.find((other) => pathBelow(other, name) !== undefined)
    if (taken === undefined) continue
    throw new CliError('usage', printable(`The data cannot appear as ${name}, because the job already has ${taken}`), {
      hint: 'Rename one of them, or list the one in this folder in .musterignore.',
    })
  }
  return { folder, files, datasets, buckets }
}

function parseBucket(url: string): Bucket {
  const location = /^s3:\/\/(\w[\w.-]*(\/[^\p{Cc}]*?)??)\/*$/u.exec(url)?.[1]
  if (location !== undefined && !/\/\.\.?(\/|$)/.test(location)) return { name: basename(location), location }
  throw new CliError('usage', '--data takes a path on this computer, or s3://BUCKET/PREFIX', {
    hint: "Download from other places in the job's command.",
  })
}

/** Returns a path relative to a folder, or undefined if it is outside. */
export function pathBelow(folder: string, path: string): string | undefined {
  const inner = relative(folder, path)
  return /^\.\.(\/|$)/.test(inner) || isAbsolute(inner) ? undefined : inner
}

/** Returns where a job finds an absolute path of this computer, or undefined if that is not copied. */
export function pathInJob({ folder, files, datasets }: JobInput, path: string): string | undefined {
  const real = followLinks(path)
  for (const dataset of datasets) {
    const inner = pathBelow(dataset.real, real)
    if (inner === '' || (inner !== undefined && dataset.files.stamps.has(inner))) return join(dataset.name, inner)
  }
  const inner = pathBelow(followLinks(folder), real)
  return inner !== undefined && files.stamps.has(inner) ? (pathBelow(folder, path) ?? inner) : undefined
}

/**
 * Returns a test for whether a real path may be sent on behalf of a file that an option names. That holds for what an
 * upload of the file's own folder would include.
 *
 * @param named - as the user typed it. Only an absolute path outside the working folder may lead elsewhere through links
 */
export async function allowNamedFile(
  deps: CliDeps,
  named: string,
  copySecret: readonly string[] = [],
): Promise<(real: string) => boolean> {
  const { workingFolder } = deps.environment
  const finder = await openCredentialFinder(deps)
  const allowed = copySecret.map((path) => resolve(workingFolder, path))
  const folder = followLinks(workingFolder)
  // $PWD may reach the working folder through a link.
  const alias = isAbsolute(named)
    ? withParents(resolve(named)).findLast((path) => followLinks(path) === folder)
    : folder
  const file = alias === undefined ? followLinks(named) : resolve(folder, relative(alias, resolve(alias, named)))
  const root = pathBelow(folder, file) === undefined ? dirname(file) : folder
  return (real) => {
    const inner = pathBelow(root, real)
    if (inner === undefined) return false
    const isListed = (entry: string) => pathBelow(entry, inner) !== undefined
    return listProjectFiles(root, finder, allowed, { isListed, isIgnoring: real !== file }).versions.has(inner)
  }
}

/**
 * Uploads a dataset, unless the cluster has this version of it.
 *
 * @param store - the folder of the runs, relative to the home
 * @returns the call that gives it to a run
 */
export function syncDataset(deps: CliDeps, connection: Connection, dataset: Dataset, store: string): Promise<HeadCall> {
  const { name, path, real, isFolder, files } = dataset
  const { host } = connection
  const { workingFolder } = deps.environment
  const id = projectOf(deps, real)
  const version = `v-${shortHash([...files.stamps, ...files.versions])}`
  const call = (one: HeadCall) => reconnecting(deps, host, () => connection.run(headScript(one), deps.signal))
  const uploaded = isFolder && path === join(workingFolder, name) ? `${projectOf(deps, workingFolder)}/${name}` : ''
  return withFolderLock(deps, real, async (): Promise<HeadCall> => {
    if ((await call(['find_data', id, version, files.stamps.size, uploaded])).length > 0)
      deps.terminal.note(`${printable(name)} is up to date on ${host}.`)
    else {
      const [folder, target] = [isFolder ? real : dirname(real), `${store}/.data/${id}/next`]
      await upload(deps, connection, { id, folder, files, target, dataName: printable(name) })
      await call(['freeze_data', id, version, encodeList(files.stamps.keys())])
    }
    return ['link_data', name, id, version, isFolder ? '' : basename(real)]
  })
}

/** Names a folder after a value. */
export function shortHash(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 16)
}
