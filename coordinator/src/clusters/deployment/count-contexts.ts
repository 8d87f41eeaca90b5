import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import type { DeployedContext } from '../../store/clusters/deployed-contexts.ts'

/** Counts machines by context and version, sorted. Older agents do not report the context id. */
export function countContexts(machines: readonly Pick<MachineReport, 'context'>[]): readonly DeployedContext[] {
  const counts = new Map<string, DeployedContext>()
  for (const { context } of machines) {
    if (context?.id === undefined) continue
    const { id, version, state } = context
    const key = `${id}@${version}`
    const before = counts.get(key) ?? { id, version, machines: 0, failed: 0 }
    counts.set(key, {
      ...before,
      machines: before.machines + 1,
      failed: before.failed + (state === 'failed' ? 1 : 0),
    })
  }
  return [...counts.values()].toSorted(
    (left, right) => compareStrings(left.id, right.id) || left.version - right.version,
  )
}
