import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatFirst } from '@muster/protocol/format/count.ts'
import { withParents } from '@muster/runtime/workstation/inspect-file.ts'
import { type Connection, request } from '../cluster/connection.ts'
import type { MountRequest, WorkspaceRequest } from '../cluster/requests.ts'
import { upload } from '../cluster/transfer.ts'
import type { JobsDeps } from '../deps.ts'
import {
  type CarriedState,
  postdateEdits,
  readCarriedState,
  STATE_DAYS,
  saveCarriedState,
  selectUntouched,
} from '../laptop/carried-state.ts'
import { projectOnCluster, saveUpload, shortHash, withFolderLock } from '../laptop/local-state.ts'
import type { Dataset, JobInput } from './data.ts'

/** Where and how a job's input is uploaded. */
export interface UploadOptions {
  readonly run: string
  /** The folder of all runs, as rsync names it. */
  readonly store: string
  /** Whether to drop what earlier jobs have left. */
  readonly isClean: boolean
}

const MAX_NAMED = 6

/** Returns a project's folder on the cluster, relative to that of all runs. */
export const projectTarget = (project: string) => `.projects/${project}`

/** Brings the cluster's copies of a job's input up to date. The caller must hold the project's lock. */
export async function uploadInput(
  deps: JobsDeps,
  connection: Connection,
  input: JobInput,
  { run, store, isClean }: UploadOptions,
): Promise<Omit<WorkspaceRequest, 'addedFiles'> & { readonly hasHiddenState: boolean }> {
  const { folder, files, listedAt } = input
  const project = projectOnCluster(deps, connection.host, folder)
  const state = await selectState(deps, connection, input, project, isClean)
  const mounts: MountRequest[] = []
  for (const dataset of input.datasets) mounts.push(...(await syncDataset(deps, connection, dataset, store, project)))
  const isCarried = (path: string) => state.entries.has(path)
  await upload(deps, connection, { id: project, folder, files, store, target: projectTarget(project), isCarried })

  const fetched = [...state.entries].filter(([, { kind }]) => kind === 'fetched')
  const stamps = new Map([...fetched.map(([path, { stamp }]) => [path, stamp] as const), ...files.stamps])
  await saveUpload(deps, run, { folder, stamps, listedAt, produced: new Set(fetched.map(([path]) => path)) })
  const hidden = describeHidden(input, state.entries)
  if (hidden !== '')
    deps.terminal.note(`Continuing from what earlier jobs left: ${hidden}. To start without it, add --clean.`)
  return { mounts, times: postdateEdits(files, state), hasHiddenState: hidden !== '' }
}

async function selectState(
  deps: JobsDeps,
  connection: Connection,
  input: JobInput,
  project: string,
  isClean: boolean,
): Promise<CarriedState> {
  const stored = await readCarriedState(deps, project)
  const untouched: CarriedState['entries'] = isClean ? new Map() : selectUntouched(input.folder, input.files, stored)
  const isUsable = !stored.isExpired && !stored.isInDoubt
  const paths = isUsable ? [...untouched.keys()] : []
  const wholeFolders = paths.filter((path) => untouched.get(path)?.kind === 'withheld')
  const missing = await request(deps, connection, 'select_state', {
    target: projectTarget(project),
    paths,
    wholeFolders,
  })
  // A part of a tool's records is worse than none.
  const isLost = !isUsable || missing.length > 0
  if (missing.length > 0)
    await request(deps, connection, 'select_state', { target: projectTarget(project), paths: [], wholeFolders: [] })
  const lost = isLost ? describeHidden(input, untouched) : ''
  if (lost !== '') {
    const cause = stored.isExpired ? `expired after ${STATE_DAYS} days` : `is incomplete on ${connection.host}`
    deps.terminal.warn(`What earlier jobs left ${cause}, so this job has only your own files: ${lost}`)
  }
  const state = { entries: isLost ? new Map() : untouched, periods: stored.periods, isInDoubt: false }
  await saveCarriedState(deps, project, state)
  return state
}

/** Names the state that differs from what the laptop would upload. */
function describeHidden({ files }: JobInput, entries: CarriedState['entries']): string {
  const hidden = [...entries].filter(([path, { kind }]) => kind !== 'fetched' || !files.stamps.has(path))
  const outermost = (path: string) => withParents(path).findLast((one) => one !== '.' && !files.stamps.has(one)) ?? path
  const names = [...new Set(hidden.map(([path]) => outermost(path)))].toSorted()
  return printable(formatFirst(names, MAX_NAMED))
}

/** Uploads a dataset, unless the cluster has this version of it. */
function syncDataset(
  deps: JobsDeps,
  connection: Connection,
  { id, folder, files, mounts }: Dataset,
  store: string,
  project: string,
): Promise<readonly MountRequest[]> {
  const target = `.data/${id}`
  const version = `v-${shortHash([...files.stamps, ...files.versions])}`
  const { name = '', inner, kind } = mounts[0] ?? {}
  const dataName = kind === 'packages' ? 'your installed packages' : printable(name)
  const isInProject = kind === 'link' && inner === '' && !name.startsWith('..')
  const formerly = isInProject ? `${projectTarget(project)}/upload/${name}` : undefined
  return withFolderLock(deps, target, async () => {
    if (await request(deps, connection, 'find_data', { target, version, entryCount: files.stamps.size, formerly })) {
      if (kind !== 'packages') deps.terminal.note(`${dataName} is up to date on ${connection.host}.`)
    } else {
      await upload(deps, connection, { id, folder, files, store, target, dataName })
      await request(deps, connection, 'freeze_data', { target, version })
    }
    return mounts.map((mount) => ({ ...mount, target, version }))
  })
}
