import type { Amendment, RequestedReplacement } from '@muster/protocol/wire/clusters/cluster-orders.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import { replaceLostMachine } from '../failover/singletons.ts'
import { amendMachines } from './amend-machines.ts'

/*
 * Each amendment supersedes the previous one, so each must repeat all earlier replacements of lost machines (in
 * `replacedBefore`). Otherwise the head would return to a cloud where the owner has declared it lost.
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
 * @param lastAppliedNumber - sequence number of the last amendment that the deployment already includes
 * @throws {DeployError} unknown-service, count-refused, machines-missing
 */
export function machinesAfterAmendment(
  deployed: {
    readonly revision: number
    readonly definition: ClusterDefinition
    readonly machines: readonly DeployedMachines[]
  },
  amendment: Pick<Amendment, 'number' | 'change'>,
  lastAppliedNumber = 0,
): readonly DeployedMachines[] {
  const { change } = amendment
  if (change.type === 'end') return deployed.machines
  return replacementsOf(amendment)
    .filter(({ number }) => number > lastAppliedNumber)
    .reduce(
      (machines, replacement) => replaceLostMachine({ ...deployed, machines }, replacement),
      amendMachines(deployed, change.machines),
    )
}
