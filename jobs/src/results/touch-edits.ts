import { lutimesSync } from 'node:fs'
import { join } from 'node:path'
import { ifAccessible } from '@muster/runtime/workstation/inspect-file.ts'
import { stampOf } from '../laptop/project-files.ts'
import { statsOf } from '../laptop/project-state.ts'
import type { Delivered } from './deliver-results.ts'

const STEP_SECONDS = 0.001

/**
 * A file that is edited while a job waits or runs is older than results that were made without the edit, so `make` would
 * keep those. This makes such files just newer, in their order. Backdating the results instead would make Nextflow repeat
 * every task.
 *
 * @param resultsAt - the time of the job's newest result, in epoch seconds
 */
export function touchEdits({ destination, arrived }: Delivered, resultsAt: number): void {
  const stamps = new Map(destination.stamps)
  const edits = destination.versions.flatMap(([path]) => {
    const file = join(destination.folder, path)
    const stats = arrived.has(path) ? undefined : statsOf(file)
    if (!stats?.isFile() || stampOf(stats) === stamps.get(path)) return []
    return { file, readAt: stats.atime, editedAt: Number(stats.mtimeNs) / 1e9 }
  })
  const unseen = edits.filter(({ editedAt }) => editedAt <= resultsAt)
  for (const [at, { file, readAt }] of unseen.toSorted((left, right) => left.editedAt - right.editedAt).entries())
    ifAccessible(() => lutimesSync(file, readAt, resultsAt + STEP_SECONDS * (1 + at / unseen.length)))
}
