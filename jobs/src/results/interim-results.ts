import { dirname, join } from 'node:path'
import { withParents } from '@muster/runtime/workstation/inspect-file.ts'
import type { ResultEntry } from '../cluster/requests.ts'
import type { Destination, Upload } from '../laptop/local-state.ts'
import { stampOf, versionOf } from '../laptop/project-files.ts'
import { statsOf } from '../laptop/project-state.ts'
import type { Delivered } from './deliver-results.ts'

/* A run can be fetched several times. What one fetch has brought counts as given to the job, so the next may replace or delete it. */

/** Adds what a fetch has brought to the record of a run. */
export function withArrived(upload: Upload, delivered: readonly Delivered[]): Upload {
  const update = (destination: Destination): Destination => {
    const delivery = delivered.find((one) => one.destination === destination)
    if (delivery === undefined) return destination
    const stamps = new Map(destination.stamps)
    const versions = new Map(destination.versions)
    const interim = new Map(destination.interim)
    const written = new Set(delivery.fetched)
    for (const [path, stamp] of delivery.arrived) {
      if (!stamps.has(path) && !written.has(path)) continue
      if (!stamps.has(path)) interim.set(path, delivery.nameOf(path))
      stamps.set(path, stamp)
      const stats = statsOf(join(destination.folder, path))
      if (stats?.isFile() && stampOf(stats) === stamp) versions.set(path, versionOf(stats))
    }
    return { ...destination, stamps: [...stamps], versions: [...versions], interim: [...interim] }
  }
  return { ...upload, project: update(upload.project), outside: upload.outside.map(update) }
}

/**
 * Finds the results of earlier fetches that the job no longer has, and their new folders in the project. The cluster lists
 * only the deletions of a job's input.
 *
 * @param only - the paths that `entries` covers, if not all
 * @returns their names on the cluster, and the record with which they can be deleted
 */
export function findDeletedInterim(
  upload: Upload,
  entries: readonly ResultEntry[],
  only: readonly string[] | undefined,
): { readonly names: readonly string[]; readonly upload: Upload } {
  const { project, outside } = upload
  const [present, selected] = [new Set(entries.map(({ path }) => path)), new Set(only)]
  const isGone = (name: string) =>
    !present.has(name) && (only === undefined || withParents(name).some((one) => selected.has(one)))
  const listGone = ({ interim = [] }: Destination) => interim.map(([, name]) => name).filter(isGone)
  const given = new Map(project.stamps)
  const parents = new Set(listGone(project).flatMap((name) => withParents(dirname(name))))
  const folders = [...parents].filter((path) => path !== '.' && !given.has(path) && isGone(path))
  const stamps = [...project.stamps, ...folders.map((path): [string, string] => [path, ''])]
  return {
    names: [...[project, ...outside].flatMap(listGone), ...folders],
    upload: folders.length === 0 ? upload : { ...upload, project: { ...project, stamps } },
  }
}
