import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import type { StoredDeployedCloud } from '../../store/clusters/deployed-clouds.ts'
import type { StoredDeployment } from '../../store/clusters/deployments.ts'

/**
 * Returns the next revision number. Agents reject lower numbers, and may be ahead of a store that was restored from
 * backup.
 */
export function nextRevision(
  before: Pick<StoredDeployment, 'revision'> | undefined,
  served: readonly Pick<StoredDeployedCloud, 'reportedRevision'>[],
): number {
  return Math.max(before?.revision ?? 0, ...served.map(({ reportedRevision }) => reportedRevision ?? 0)) + 1
}

/** Returns the same entries with a count of zero. */
export function noneOf(machines: readonly DeployedMachines[]): readonly DeployedMachines[] {
  return machines.map((one) => ({ ...one, count: 0 }))
}
