import { createHash } from 'node:crypto'
import { statSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { withFileLock } from '@muster/runtime/workstation/file-lock.ts'
import { Type } from 'typebox'
import type { CliDeps } from '../../deps.ts'

/** What this computer knows about a run whose results are still on the cluster. The cluster never chooses the folder. */
export interface Upload {
  readonly folder: string
  readonly stamps: ReadonlyMap<string, string>
}

const Pairs = Type.Array(Type.Tuple([Type.String(), Type.String()]))
const StoredUpload = Type.Object({ folder: Type.String(), stamps: Pairs })

type Deps = Pick<CliDeps, 'environment'>

/** Returns the path of a file in the state folder for jobs. */
export function statePath({ environment }: Deps, name: string): string {
  return join(environment.stateFolder, 'jobs', name)
}

/** Identifies a folder of this computer. */
export function projectOf({ environment }: Deps, folder: string): string {
  // Not the host name, which changes on macOS when the laptop joins another network.
  const computer = statSync(environment.home).ino
  return createHash('sha256').update(`${computer}\0${folder}`).digest('hex').slice(0, 16)
}

/** Runs `work` while no other command uploads from this folder or writes results into it. */
export function withFolderLock<T>(deps: CliDeps, folder: string, work: () => Promise<T>): Promise<T> {
  return withFileLock(statePath(deps, projectOf(deps, folder)), work, deps.signal)
}

/** Records an upload. */
export async function saveUpload(deps: Deps, run: string, { folder, stamps }: Upload): Promise<void> {
  await replaceFile(statePath(deps, `${run}.json`), JSON.stringify({ folder, stamps: [...stamps] }))
}

/** Returns a run's upload, or undefined if it came from another computer or its results were fetched. */
export async function readUpload(deps: Deps, run: string): Promise<Upload | undefined> {
  const stored = decodeJson(StoredUpload, await readIfPresent(statePath(deps, `${run}.json`)))
  return stored && { folder: stored.folder, stamps: new Map(stored.stamps) }
}

/** Returns the versions of a folder's files when they were last uploaded to a cluster. @param id - see {@link projectOf} */
export async function readSynced(deps: Deps, host: string, id: string): Promise<ReadonlyMap<string, string>> {
  return new Map(decodeJson(Pairs, await readIfPresent(statePath(deps, `${id}.${host}.synced`))))
}

/** Records the versions for {@link readSynced}. */
export async function saveSynced(
  deps: Deps,
  host: string,
  id: string,
  versions: ReadonlyMap<string, string>,
): Promise<void> {
  await replaceFile(statePath(deps, `${id}.${host}.synced`), JSON.stringify([...versions]))
}

/** Deletes the record of an upload. */
export async function removeUpload(deps: Deps, run: string): Promise<void> {
  await rm(statePath(deps, `${run}.json`), { force: true })
}
