import { type BigIntStats, lstatSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { ifAccessible } from '@muster/runtime/workstation/inspect-file.ts'
import { type Static, Type } from 'typebox'
import type { ComputerDeps } from '../deps.ts'
import { shortHash, statePath } from './local-state.ts'

const Paths = Type.Array(Type.String())

const ProjectState = Type.Object({
  /** The visible folders that jobs have created, each with its {@link identify}. */
  jobFolders: Type.Array(Type.Tuple([Type.String(), Type.String()])),
  /** What jobs have deleted of the user's own. A folder that a job creates in its place is still hers. */
  formerlyOwn: Paths,
  /** The paths whose results she has accepted. */
  accepted: Paths,
  /** Results that `.musterignore` lists, which the next job gets anyway. */
  ignoredResults: Paths,
  /** The environments and repositories on each cluster, with the {@link identify} of the folder that holds each. */
  kept: Type.Array(Type.Object({ host: Type.String(), path: Type.String(), holder: Type.String() })),
  /** No longer used. 0.5.0 requires it. */
  edits: Type.Array(Type.Object({ path: Type.String(), stamp: Type.String(), time: Type.Number() })),
})

/** What this computer remembers about the results in one folder. It holds no content. Paths are relative to the folder. */
export type ProjectState = Static<typeof ProjectState>

const FORMAT = storedFormat('jobs/project', ProjectState, {
  recovery:
    'Restore it from a backup, or move it out of the folder. Muster then asks again which results to accept, and the next job deletes the environments and repositories that the project has on the cluster.',
})

type Deps = Pick<ComputerDeps, 'environment'>

const EMPTY: ProjectState = { jobFolders: [], formerlyOwn: [], accepted: [], ignoredResults: [], kept: [], edits: [] }

/** Returns the `lstat` of a path, or undefined if it has none. */
export function statsOf(path: string): BigIntStats | undefined {
  return ifAccessible(() => lstatSync(path, { bigint: true, throwIfNoEntry: false }))
}

/**
 * Identifies a file or a folder, so that another one at the same path differs. Disks reuse inodes at once, so the birth
 * time counts too. Where a disk records none, the path takes its place.
 *
 * @param finalPath - where it is about to be moved
 */
export function identify(path: string, finalPath = path): string | undefined {
  const stats = statsOf(path)
  return stats && `${stats.ino} ${stats.birthtimeNs || finalPath}`
}

const fileOf = (deps: Deps, folder: string) => statePath(deps, `${shortHash([identify(folder)])}.project`)

/** Reads a folder's state. Another folder at the same path, such as a new clone, has its own. */
export async function readProjectState(deps: Deps, folder: string): Promise<ProjectState> {
  return (await readStoredFile(fileOf(deps, folder), FORMAT)) ?? EMPTY
}

/** Changes a folder's state. The caller must hold the folder's lock. */
export async function updateProjectState(
  deps: Deps,
  folder: string,
  change: (state: ProjectState) => Partial<ProjectState>,
): Promise<void> {
  const state = await readProjectState(deps, folder)
  const text = JSON.stringify({ ...state, ...change(state) })
  if (text !== JSON.stringify(state)) await replaceFile(fileOf(deps, folder), text)
}

/** Whether the folder that holds an environment or a repository on a cluster is still the same. */
export function hasSameHolder(folder: string, { path, holder }: ProjectState['kept'][number]): boolean {
  return identify(join(folder, dirname(path))) === holder
}
