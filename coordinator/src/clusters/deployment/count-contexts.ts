import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import type { DeployedContext } from '../../store/clusters/deployed-contexts.ts'

/** Counts machines by context and version, sorted. A context file has no ID, and is not counted. */
export function countContexts(machines: readonly Pick<MachineReport, 'context'>[]): readonly DeployedContext[] {
  const counts = new Map<string, DeployedContext>()
  for (const { context } of machines) {
    if (context?.id === undefined) continue
    const { id, version } = context
    const key = `${id}@${version}`
    counts.set(key, { id, version, machines: (counts.get(key)?.machines ?? 0) + 1 })
  }
  return [...counts.values()].toSorted(
    (left, right) => compareStrings(left.id, right.id) || left.version - right.version,
  )
}
