import { isSingleInstance } from '@muster/clusters/failover/single-instance.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Deployment } from '../deployments/open-deployment.ts'

/** For a singleton that is now assigned to this cloud, returns its entries in the clouds where it ran before. */
export function previousLocations(
  { definition, machines, cloud }: Pick<Deployment, 'definition' | 'machines' | 'cloud'>,
  service: string,
): readonly DeployedMachines[] {
  const found = definition.services.find(({ name }) => name === service)
  const own = machines.filter((item) => item.service === service)
  const isHere = own.some((item) => item.cloud === cloud && item.count > 0)
  if (found === undefined || !isSingleInstance(found) || !isHere) return []
  return own.filter((item) => item.cloud !== cloud && item.leftIn !== undefined)
}
