import { statSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatFirst } from '@muster/protocol/format/count.ts'
import { followLinks, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { request } from '../cluster/connection.ts'
import type { Connection } from '../cluster/connection-types.ts'
import type { MountRequest, WorkspaceRequest } from '../cluster/requests.ts'
import { upload } from '../cluster/transfer.ts'
import type { JobsDeps } from '../deps.ts'
import { type ObjectSet, packObjects } from '../laptop/git-objects.ts'
import {
  type Destination,
  projectOnCluster,
  saveUpload,
  shortHash,
  statePath,
  withFolderLock,
} from '../laptop/local-state.ts'
import type { ProjectFiles } from '../laptop/project-files.ts'
import { hasSameHolder, identify, readProjectState, statsOf, updateProjectState } from '../laptop/project-state.ts'
import type { Dataset, JobInput } from './data.ts'
import type { JobPlan } from './plan-job.ts'

/** Where and how a job's input is uploaded. */
export interface UploadOptions {
  readonly run: string
  /** The folder of all runs, as rsync names it. */
  readonly store: string
  readonly plan: Pick<JobPlan, 'flags' | 'gate' | 'sweep'>
}

/** A job's input on the cluster. */
export interface Uploaded {
  readonly workspace: Omit<WorkspaceRequest, 'addedFiles'>
  /** A sentence about what was sent of the project. */
  readonly summary: string | undefined
}

const MAX_NAMED = 6

/** Returns a project's folder on the cluster, relative to that of all runs. */
export const projectTarget = (project: string) => `.projects/${project}`

/** Brings the cluster's copies of a job's input up to date. The caller must hold the project's lock. */
export async function uploadInput(
  deps: JobsDeps,
  connection: Connection,
  input: JobInput,
  { run, store, plan: { flags, gate, sweep } }: UploadOptions,
): Promise<Uploaded> {
  const { folder, files, listedAt, repositories } = input
  const id = projectOnCluster(deps, connection.host, folder)
  const cache = { id, target: projectTarget(id) }
  const mounts: MountRequest[] = []
  for (const dataset of input.datasets) mounts.push(...(await syncDataset(deps, connection, dataset, store, id)))
  mounts.push(...(await syncHistory(deps, connection, folder, repositories?.objects ?? [], store)))
  const summary = await upload(deps, connection, { ...cache, folder, files, store })
  const unrestorable = [...(repositories?.unrestorable ?? [])]
  await saveUpload(deps, run, {
    project: { name: '', folder, file: '', cache, ...describeGiven(files), unrestorable },
    identity: identify(folder) ?? '',
    outside: listOutside(input, gate.consent.list()),
    readOnly: [...input.readOnly],
    accept: (flags.accept ?? []).map((path) => resolve(followLinks(deps.environment.workingFolder), path)),
    hasTaskFolders: sweep !== undefined && flags.sharedFolder !== true,
    listedAt,
  })

  await updateProjectState(deps, folder, ({ ignoredResults, kept }) => ({
    ignoredResults: ignoredResults.filter((path) => statsOf(join(folder, path)) !== undefined),
    kept: kept.filter((one) => hasSameHolder(folder, one)),
  }))
  const state = await readProjectState(deps, folder)
  const kept = state.kept.filter(({ host }) => host === connection.host).map(({ path }) => path)
  if (kept.length > 0)
    deps.terminal.note(printable(`The job also gets what is kept on the cluster: ${formatFirst(kept, MAX_NAMED)}.`))
  const linkTimes = Object.fromEntries(files.links.keys().map((path) => [path, secondOf(files.stamps.get(path))]))
  return { workspace: { mounts, kept, linkTimes }, summary }
}

/** Says once that a cluster no longer has some of the folders that it kept. The caller must hold the project's lock. */
export async function reportMissing(
  deps: JobsDeps,
  host: string,
  folder: string,
  missing: readonly string[],
): Promise<void> {
  if (missing.length === 0) return
  deps.terminal.warn(
    printable(`An earlier job made ${formatFirst(missing, MAX_NAMED)}, which ${host} no longer has. Make it again.`),
  )
  await updateProjectState(deps, folder, ({ kept }) => ({
    kept: kept.filter((one) => one.host !== host || !missing.includes(one.path)),
  }))
}

function secondOf(stamp = ''): number {
  return Number(BigInt(stamp.split(':')[1] ?? 0) / 10n ** 9n)
}

function describeGiven({ stamps, versions }: ProjectFiles): Pick<Destination, 'stamps' | 'versions'> {
  return { stamps: [...stamps], versions: [...versions] }
}

/** Lists the job's copies of what is outside the project, and the other folders that the user has allowed. */
function listOutside({ folder: root, datasets }: JobInput, allowed: readonly string[]): Destination[] {
  const copies = datasets.flatMap(({ id, folder, files, mounts }) =>
    mounts
      .filter(({ kind }) => kind === 'copy' || kind === 'partial-copy')
      .map(({ name, inner }) => ({
        name,
        folder,
        file: inner,
        cache: { id, target: `.data/${id}` },
        ...describeGiven(files),
      })),
  )
  const others = allowed
    .filter((real) => statSync(real, { throwIfNoEntry: false })?.isDirectory() && pathBelow(real, root) === undefined)
    .map((folder) => ({ name: relative(root, folder), folder, file: '', stamps: [], versions: [] }))
  return [...copies, ...others].filter(({ folder, file }) => pathBelow(root, join(folder, file)) === undefined)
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
  const names = (kind === 'library' ? mounts.map((one) => one.name) : [name]).join(', ')
  const dataName = kind === 'packages' ? 'your installed packages' : printable(names)
  const isInProject = kind === 'link' && inner === '' && !name.startsWith('..')
  const formerly = isInProject ? `${projectTarget(project)}/upload/${name}` : undefined
  return withFolderLock(deps, target, async () => {
    if (await request(deps, connection, 'find_data', { target, version, formerly })) {
      if (kind !== 'packages' && kind !== 'library')
        deps.terminal.note(`${dataName} is up to date on ${connection.host}.`)
    } else {
      const summary = await upload(deps, connection, { id, folder, files, store, target, dataName })
      if (summary !== undefined) deps.terminal.note(summary)
      await request(deps, connection, 'freeze_data', { target, version })
    }
    return mounts.map((mount) => ({ ...mount, target, version }))
  })
}

/** Uploads git's objects like a dataset. They are packed only if the cluster lacks this version of them. */
async function syncHistory(
  deps: JobsDeps,
  connection: Connection,
  root: string,
  sets: readonly ObjectSet[],
  store: string,
): Promise<readonly MountRequest[]> {
  if (sets.length === 0) return []
  const id = projectOnCluster(deps, connection.host, `${root}\0git\0`)
  const [target, version] = [`.data/${id}`, `v-${shortHash(sets.map((set) => set.version))}`]
  if (!(await request(deps, connection, 'find_data', { target, version }))) {
    const packed = packObjects(sets, statePath(deps, `${id}.git`))
    await upload(deps, connection, { ...packed, id, store, target, dataName: "git's history" })
    await request(deps, connection, 'freeze_data', { target, version })
  }
  return sets.map(({ name }, at) => ({ name, inner: String(at), kind: 'partial-copy', target, version }))
}
