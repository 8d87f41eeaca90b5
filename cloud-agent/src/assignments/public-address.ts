import type { Instance } from '@muster/clouds/cloud/cloud.ts'
import { isInRange, parseAddress } from '@muster/protocol/network/addresses.ts'
import type { Deployment } from '../deployments/open-deployment.ts'

/**
 * The address at which other clouds reach a machine with `access: public`: the last IPv4 address that its cloud
 * reports. It may look private, as on a campus. Undefined for other machines, and without an overlay network.
 */
export function publicAddressOf(
  { definition, network }: Pick<Deployment, 'definition' | 'network'>,
  service: string,
  instance: Pick<Instance, 'addresses'> | undefined,
): string | undefined {
  if (network === undefined || definition.services.find(({ name }) => name === service)?.access !== 'public')
    return undefined
  // Clouds that ask the guest for its addresses also report the one in the overlay.
  return instance?.addresses.findLast((one) => parseAddress(one) !== undefined && !isInRange(one, network.range))
}
