import type { Amendment, OrderedReplacement } from '@muster/protocol/wire/cluster-orders.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/deployments.ts'
import { replaceLostMachine } from '../failover/one-machine.ts'
import { amendMachines } from './amend-machines.ts'

/*
 * An amendment takes the place of the one before it. So it repeats the replacements of that one, or the head would go back to
 * the cloud that its owner has given up.
 */

/** All that were ordered for a revision, up to this amendment; oldest first. */
export function replacementsOf({ number, change }: Pick<Amendment, 'number' | 'change'>): OrderedReplacement[] {
  if (change.type === 'end') return []
  const { replacedBefore = [], replaced } = change
  return replaced === undefined ? replacedBefore : [...replacedBefore, { ...replaced, number }]
}

/**
 * The machines of a deployment with the numbers and replacements of an amendment.
 *
 * @param taken - number of an earlier amendment that the deployment has already
 * @throws {DeployError} unknown-service, count-refused, machines-missing
 */
export function machinesAfter(
  deployed: {
    readonly revision: number
    readonly definition: ClusterDefinition
    readonly machines: readonly DeployedMachines[]
  },
  amendment: Pick<Amendment, 'number' | 'change'>,
  taken = 0,
): readonly DeployedMachines[] {
  const { change } = amendment
  if (change.type === 'end') return deployed.machines
  return replacementsOf(amendment)
    .filter(({ number }) => number > taken)
    .reduce(
      (machines, one) => replaceLostMachine({ ...deployed, machines }, one),
      amendMachines(deployed, change.machines),
    )
}
