import { isSingletonService } from '@muster/clusters/planning/singletons.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Deployment } from '../deployments/open-deployment.ts'

/** For a singleton that is now assigned to this cloud, returns its entries in the clouds where it ran before. */
export function previousLocations(
  { definition, machines, cloud }: Pick<Deployment, 'definition' | 'machines' | 'cloud'>,
  service: string,
): readonly DeployedMachines[] {
  const serviceDefinition = definition.services.find(({ name }) => name === service)
  const serviceEntries = machines.filter((item) => item.service === service)
  const isHere = serviceEntries.some((item) => item.cloud === cloud && item.count > 0)
  if (serviceDefinition === undefined || !isSingletonService(serviceDefinition) || !isHere) return []
  return serviceEntries.filter((item) => item.cloud !== cloud && item.leftIn !== undefined)
}
