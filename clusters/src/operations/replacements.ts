import type { Amendment, RequestedReplacement } from '@muster/protocol/wire/clusters/cluster-orders.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import { replaceLostMachine } from '../failover/single-instance.ts'
import { amendMachines } from './amend-machines.ts'

/*
 * Each amendment supersedes the previous amendment, so it must repeat all earlier replacements. Otherwise the head
 * would return to a cloud that its owner has declared lost.
 */

/** All replacements requested for a revision, up to and including this amendment, oldest first. */
export function replacementsOf({ number, change }: Pick<Amendment, 'number' | 'change'>): RequestedReplacement[] {
  if (change.type === 'end') return []
  const { replacedBefore = [], replaced } = change
  return replaced === undefined ? replacedBefore : [...replacedBefore, { ...replaced, number }]
}

/**
 * Applies an amendment's counts and replacements to a deployment's machines.
 *
 * @param applied - number of an earlier amendment that the deployment already includes
 * @throws {DeployError} unknown-service, count-refused, machines-missing
 */
export function machinesAfter(
  deployed: {
    readonly revision: number
    readonly definition: ClusterDefinition
    readonly machines: readonly DeployedMachines[]
  },
  amendment: Pick<Amendment, 'number' | 'change'>,
  applied = 0,
): readonly DeployedMachines[] {
  const { change } = amendment
  if (change.type === 'end') return deployed.machines
  return replacementsOf(amendment)
    .filter(({ number }) => number > applied)
    .reduce(
      (machines, replacement) => replaceLostMachine({ ...deployed, machines }, replacement),
      amendMachines(deployed, change.machines),
    )
}
