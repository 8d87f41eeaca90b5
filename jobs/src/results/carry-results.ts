import { withParents } from '@muster/runtime/workstation/inspect-file.ts'
import type { ResultEntry } from '../cluster/requests.ts'
import { type CarriedState, createDescriber } from '../laptop/carried-state.ts'
import type { Upload } from '../laptop/local-state.ts'
import type { Results } from './accept-results.ts'

/**
 * Adds a job's results to the state, after they were merged into the project. It leaves out those whose path the user
 * has changed since the upload.
 *
 * @returns the paths that the cluster must keep
 */
export function carryResults(
  state: CarriedState,
  { folder, stamps, listedAt }: Upload,
  entries: readonly ResultEntry[],
  { conflicts, quarantine }: Results,
): readonly string[] {
  const describe = createDescriber(folder)
  const matching = (paths: readonly string[]) => {
    const names = new Set(paths.map((path) => path.replace(/\/$/, '')))
    return (path: string) => withParents(path).some((one) => names.has(one))
  }
  const isInConflict = matching(conflicts.map(({ path }) => path))
  const isQuarantined = matching(quarantine?.paths ?? [])
  function isEditedHere(path: string, stamp: string): boolean {
    if (stamp === 'folder') return false
    return stamps.has(path) ? stamps.get(path) !== stamp : Number(stamp.split(':')[1]) / 1e6 > listedAt
  }

  const carried: string[] = []
  for (const { path, kind, target } of entries) {
    if (kind === 'deleted') state.entries.delete(path)
    const local = describe(path)
    const hasArrived = kind !== 'withheld' && kind !== 'outside-link' && !isQuarantined(path)
    // Each job gets the laptop's commit.
    const isOwnRepository = path === '.git' && local.stamp !== ''
    if (kind === 'deleted' || isOwnRepository || isInConflict(path)) continue
    if (!hasArrived && isEditedHere(path, local.stamp)) continue
    if (hasArrived) state.entries.set(path, { ...local, kind: 'fetched', ...(kind !== 'link' && target && { target }) })
    else state.entries.set(path, { ...local, kind: kind === 'withheld' ? kind : 'quarantined' })
    carried.push(path)
  }
  return carried
}
