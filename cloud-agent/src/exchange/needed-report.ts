import type { NeededMachines } from '@muster/protocol/wire/deployments.ts'
import { machinesHere } from '../deployments/cluster-wish.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { CloudLimits } from '../places/limits.ts'
import type { MachineSize } from '../places/place.ts'

const MAX_WORDS = 300

/** What the head wants of a service here, and what keeps this agent from starting more. @param flavors - of the cloud */
export function neededReport(
  deployment: Deployment,
  { service, count, why }: NeededMachines,
  flavors: readonly (Pick<MachineSize, 'price'> & { readonly id: string })[],
  { holdOf }: Pick<CloudLimits, 'holdOf'>,
): NeededMachines {
  const flavor = machinesHere(deployment, service)?.flavor
  const hold = holdOf(deployment.cluster, service, flavors.find(({ id }) => id === flavor)?.price)
  return { service, count, why, ...(hold === undefined ? {} : { hold: hold.slice(0, MAX_WORDS) }) }
}
