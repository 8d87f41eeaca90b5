import { createHash } from 'node:crypto'
import { statSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { cacheFormat, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { withFileLock } from '@muster/runtime/workstation/file-lock.ts'
import { type Static, Type } from 'typebox'
import { Value } from 'typebox/value'
import type { ComputerDeps } from '../deps.ts'

const Pairs = Type.Array(Type.Tuple([Type.String(), Type.String()]))
const Texts = Type.Array(Type.String())

const Destination = Type.Object({
  /** Its path in the job, relative to the project. Empty for the project itself. */
  name: Type.String(),
  /** A real path. */
  folder: Type.String(),
  /** If `name` is a single file: its name in `folder`, of which nothing else may be written. Otherwise empty. */
  file: Type.String(),
  /** Its upload on the cluster, if it has one. See {@link readSynced}. */
  cache: Type.Optional(Type.Object({ id: Type.String(), target: Type.String() })),
  /** The `stamps` and `versions` of what the job was given. See `ProjectFiles`. */
  stamps: Pairs,
  versions: Pairs,
  /**
   * The files that the job was not given, but that were fetched while it ran, each with its name on the cluster. They are in
   * `stamps` and `versions` too.
   */
  interim: Type.Optional(Pairs),
  /** See `JobRepositories`. */
  unrestorable: Type.Optional(Texts),
})

/** A folder of this computer that a job's results may go to. */
export type Destination = Static<typeof Destination>

const Upload = Type.Object({
  project: Destination,
  /** The `identify` of the project's folder, which may be renamed or replaced while the job runs. */
  identity: Type.Optional(Type.String()),
  /** What the user has allowed the job to have from outside the project. */
  outside: Type.Array(Destination),
  /** The real paths of --data. */
  readOnly: Texts,
  /** The real paths of --accept. */
  accept: Texts,
  /** Whether it is a sweep whose tasks each have their own view of the folder. */
  hasTaskFolders: Type.Boolean(),
  /** Epoch milliseconds. */
  listedAt: Type.Number(),
})

/** What this computer knows about a run whose results are still on the cluster. The cluster never chooses the folder. */
export type Upload = Static<typeof Upload>

const UPLOAD_FORMAT = storedFormat('jobs/upload', Upload, {
  recovery: 'Move it out of the folder, and fetch the results with "muster logs JOB --out FOLDER".',
  convert: convertFlatUpload,
})
/** Without it, the next upload compares every file. */
const SYNCED_FORMAT = cacheFormat('jobs/synced', Pairs)

/** What 0.4.0 wrote, whose jobs had no destination but the project. */
const FlatUpload = Type.Object({ folder: Type.String(), stamps: Pairs, listedAt: Type.Number() })

function convertFlatUpload(stored: unknown): unknown {
  if (!Value.Check(FlatUpload, stored)) return stored
  const { folder, stamps, listedAt } = stored
  // A stamp never equals a version, so these say which files the job was given, but never allow a deletion.
  const versions = stamps.filter(([, stamp]) => stamp !== '')
  const project = { name: '', folder, file: '', stamps, versions }
  return { project, outside: [], readOnly: [], accept: [], hasTaskFolders: false, listedAt } satisfies Upload
}

type Deps = Pick<ComputerDeps, 'environment'>

/** Returns the path of a file in the state folder for jobs. */
export function statePath({ environment }: Deps, name: string): string {
  return join(environment.stateFolder, 'jobs', name)
}

/** Identifies a folder of this computer. */
export function projectOf({ environment }: Deps, folder: string): string {
  // Not the host name, which changes on macOS when the laptop joins another network.
  const computer = statSync(environment.home, { throwIfNoEntry: false })?.ino
  return shortHash([computer, folder])
}

/** Identifies the copy of a folder on one cluster. Two clusters may share a home, but not their processors. */
export function projectOnCluster(deps: Deps, host: string, folder: string): string {
  return shortHash([host, projectOf(deps, folder)])
}

/** Names a folder after a value. */
export function shortHash(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 16)
}

/** Runs `work` while no other command uploads from this folder or writes results into it. */
export function withFolderLock<T>(deps: ComputerDeps, folder: string, work: () => Promise<T>): Promise<T> {
  return withFileLock(statePath(deps, projectOf(deps, folder)), work, deps.signal)
}

/** Records an upload. */
export async function saveUpload(deps: Deps, run: string, upload: Upload): Promise<void> {
  await replaceFile(statePath(deps, `${run}.json`), JSON.stringify(upload))
}

/** Returns a run's upload, or undefined if it came from another computer or its results were fetched. */
export async function readUpload(deps: Deps, run: string): Promise<Upload | undefined> {
  return readStoredFile(statePath(deps, `${run}.json`), UPLOAD_FORMAT)
}

/** Returns the versions of a folder's files when they were last uploaded to a cluster. @param id - see {@link projectOnCluster} */
export async function readSynced(deps: Deps, id: string): Promise<ReadonlyMap<string, string>> {
  return new Map(await readStoredFile(statePath(deps, `${id}.synced`), SYNCED_FORMAT))
}

/** Records the versions for {@link readSynced}. */
export async function saveSynced(deps: Deps, id: string, versions: ReadonlyMap<string, string>): Promise<void> {
  await replaceFile(statePath(deps, `${id}.synced`), JSON.stringify([...versions]))
}

/** Deletes the record of an upload. */
export async function removeUpload(deps: Deps, run: string): Promise<void> {
  await rm(statePath(deps, `${run}.json`), { force: true })
}

/** Returns the folder of runs that --runs-folder has chosen on a cluster. Its home may be too full to record that. */
export async function readStore(deps: Deps, host: string): Promise<string | undefined> {
  return (await readIfPresent(statePath(deps, `${host}.store`))) || undefined
}

/** Records the folder for {@link readStore}. */
export async function saveStore(deps: Deps, host: string, store: string | undefined): Promise<void> {
  if ((await readStore(deps, host)) !== store) await replaceFile(statePath(deps, `${host}.store`), store ?? '')
}

/** Whether the user has allowed jobs to run directly on a host. */
export async function isPlainMachine(deps: Deps, host: string): Promise<boolean> {
  return (await readIfPresent(statePath(deps, `${host}.direct`))) === 'true'
}

/** Records the consent for {@link isPlainMachine}. */
export async function savePlainMachine(deps: Deps, host: string): Promise<void> {
  await replaceFile(statePath(deps, `${host}.direct`), 'true')
}

/** Whether a project's jobs run at its path on a cluster, if the user has chosen. @param id - see {@link projectOnCluster} */
export async function readSamePath(deps: Deps, id: string): Promise<boolean | undefined> {
  const text = await readIfPresent(statePath(deps, `${id}.same-path`))
  return text === '' ? undefined : text === 'true'
}

/** Records the choice for {@link readSamePath}. */
export async function saveSamePath(deps: Deps, id: string, isUsed: boolean): Promise<void> {
  await replaceFile(statePath(deps, `${id}.same-path`), String(isUsed))
}
