import { basename, dirname, join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatFirst } from '@muster/protocol/format/count.ts'
import { request } from '../cluster/connection.ts'
import type { Connection } from '../cluster/connection-types.ts'
import type { ResultEntry } from '../cluster/requests.ts'
import type { Run } from '../cluster/runs.ts'
import type { JobsDeps } from '../deps.ts'
import { readSynced, saveSynced, type Upload, withFolderLock } from '../laptop/local-state.ts'
import { stampOf, versionOf } from '../laptop/project-files.ts'
import { identify, readProjectState, statsOf, updateProjectState } from '../laptop/project-state.ts'
import type { Delivered } from './deliver-results.ts'

/** The fetch of a run that has ended. */
export interface Release {
  /** The run's folder on the cluster. */
  readonly folder: string
  readonly entries: readonly ResultEntry[]
  /** Undefined if the results have gone to another folder than the project. */
  readonly origin: Upload | undefined
  readonly delivered: readonly Delivered[]
  /** Whether nothing waits for the user's yes. */
  readonly isComplete: boolean
  /** False if only results that had waited were fetched. */
  readonly isFirst: boolean
}

interface Context {
  readonly deps: JobsDeps
  readonly connection: Connection
  readonly run: Run
}

const MAX_NAMED = 5
const REPOSITORIES = ['.git', '.hg', '.svn']

/**
 * Lets the cluster cache the fetched files and keep the job's environments and repositories. If all has arrived, the
 * cluster deletes the run's files.
 *
 * @returns false if the results have changed meanwhile
 */
export function releaseRun(context: Context, release: Release): Promise<boolean> {
  const { deps, connection, run } = context
  const { origin, delivered, isComplete } = release
  return withFolderLock(deps, origin?.project.folder ?? '', async () => {
    const kept = origin ? await updateState(context, release, origin) : []
    const caches = delivered.flatMap((one) =>
      one.destination.cache ? { ...one.destination.cache, ...listCached(one) } : [],
    )
    const cached = caches.map(({ target, names }) => ({ target, names }))
    const response = await request(deps, connection, 'release', { name: run.name, cached, kept, isComplete })
    if (!response.isReleased) return false
    // Only now, because the cluster may have had an older version with the same size and time.
    for (const { id, versions } of caches)
      if (versions.size > 0) await saveSynced(deps, id, new Map([...(await readSynced(deps, id)), ...versions]))
    if (kept.length > 0) {
      const names = printable(formatFirst(kept, MAX_NAMED))
      deps.terminal.note(`Environments and repositories stay on the cluster, for this project's next jobs: ${names}`)
    }
    if (response.repositories.length > 0) {
      deps.terminal.note(
        `Repositories are not fetched, because they can run code. These stay in ${release.folder}/kept on the cluster until you delete them: ${printable(formatFirst(response.repositories, MAX_NAMED))}`,
      )
    }
    return true
  })
}

/** Lists the fetched files that the user has not changed since. */
function listCached({ destination, arrived, nameOf }: Delivered) {
  const versions = new Map<string, string>()
  for (const [path, stamp] of arrived) {
    const stats = statsOf(join(destination.folder, path))
    if (stats?.isFile() && stampOf(stats) === stamp) versions.set(path, versionOf(stats))
  }
  return { versions, names: Object.fromEntries(Array.from(versions.keys(), (path) => [path, nameOf(path)])) }
}

/** Records what the project's next job needs to know. @returns the folders that the cluster must keep */
async function updateState(
  { deps, connection }: Context,
  release: Release,
  origin: Upload,
): Promise<readonly string[]> {
  const { entries, isFirst } = release
  const { folder } = origin.project
  const { host } = connection
  const known = new Set(
    (await readProjectState(deps, folder)).kept.flatMap((one) => (one.host === host ? one.path : [])),
  )
  const added = entries.flatMap(({ kind, path }) => {
    const holder = kind === 'withheld' ? identify(join(folder, dirname(path))) : undefined
    // Each job gets the laptop's commit.
    const isHers = REPOSITORIES.includes(basename(path)) && statsOf(join(folder, path)) !== undefined
    // A later job may have saved a newer one since the first fetch.
    return holder === undefined || isHers || (!isFirst && known.has(path)) ? [] : { host, path, holder }
  })
  const outdated = new Set([...added, ...entries.filter(({ kind }) => kind === 'deleted')].map(({ path }) => path))
  await updateProjectState(deps, folder, (state) => ({
    kept: [...state.kept.filter((one) => one.host !== host || !outdated.has(one.path)), ...added],
  }))
  return added.map(({ path }) => path)
}
