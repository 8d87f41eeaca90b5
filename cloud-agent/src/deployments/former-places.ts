import { isOneMachine } from '@muster/clusters/failover/one-machine.ts'
import type { DeployedMachines } from '@muster/protocol/wire/deployments.ts'
import type { Deployment } from './open-deployment.ts'

/** Other clouds that have had the one machine of a service which is to be here now. */
export function formerPlaces(
  { definition, machines, cloud }: Pick<Deployment, 'definition' | 'machines' | 'cloud'>,
  service: string,
): readonly DeployedMachines[] {
  const found = definition.services.find(({ name }) => name === service)
  const own = machines.filter((one) => one.service === service)
  const isHere = own.some((one) => one.cloud === cloud && one.count > 0)
  if (found === undefined || !isOneMachine(found) || !isHere) return []
  return own.filter((one) => one.cloud !== cloud && one.leftIn !== undefined)
}
