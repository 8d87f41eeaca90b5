import type { DeployedMachines } from '@muster/protocol/wire/deployments.ts'
import type { StoredDeployedCloud } from '../../store/deployed-clouds.ts'
import type { StoredDeployment } from '../../store/deployments.ts'

/** Agents take no lower one than they have, and may have a higher one than a store that was restored from a backup. */
export function nextRevision(
  before: Pick<StoredDeployment, 'revision'> | undefined,
  served: readonly Pick<StoredDeployedCloud, 'reportedRevision'>[],
): number {
  return Math.max(before?.revision ?? 0, ...served.map(({ reportedRevision }) => reportedRevision ?? 0)) + 1
}

/** The same kinds of machines, and none of them. */
export function noneOf(machines: readonly DeployedMachines[]): readonly DeployedMachines[] {
  return machines.map((one) => ({ ...one, count: 0 }))
}
