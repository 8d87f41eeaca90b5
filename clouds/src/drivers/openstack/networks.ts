import { CloudError } from '../../cloud/cloud-error.ts'
import { gatewayInName } from '../../cloud/gateway-names.ts'
import type { Neutron, Resource } from './neutron.ts'

/** A Neutron network. */
export type Network = Resource<'network'>

/** Stands for `network = auto`, with which Nova chooses. */
export const AUTO_NETWORK: Network = { id: 'auto', name: 'auto', shared: true, subnets: [] }
/** The value of `public_network` for a network that is reachable without floating IPs. */
export const NO_POOL = 'none'
const MAX_CHOICES = 20

/** Lists the networks that the project can see. */
export async function listNetworks(neutron: Neutron): Promise<readonly Network[]> {
  // Some clouds show `router:external` only to the network's owner, but let everyone filter by it.
  const [all, external] = await Promise.all([
    neutron.list('network'),
    neutron.list('network', { 'router:external': 'true' }),
  ])
  return all.map((network) => ({
    ...network,
    'router:external': network['router:external'] ?? external.some(({ id }) => id === network.id),
  }))
}

/** Whether routers and floating IPs can be created on a network. */
export function isExternal(network: Network): boolean {
  return network['router:external'] === true
}

/** Whether a network only stands for others, of which Nova picks one. Nectar's default network does. */
export function isPlaceholder({ shared, subnets }: Network): boolean {
  return shared === true && subnets?.length === 0
}

/** Returns the configured network, or the only candidate if none is configured. @throws {CloudError} invalid */
export function chooseNetwork(all: readonly Network[], requested: string | undefined): Network {
  if (requested === AUTO_NETWORK.id) return AUTO_NETWORK
  if (requested !== undefined) return requireNamed(all, requested, 'network')
  const internal = all.filter((network) => !isExternal(network) && gatewayInName(network.name) === undefined)
  const preferences = [internal.filter(({ subnets }) => subnets?.length !== 0), internal]
  return requireOne(preferences.find((found) => found.length > 0) ?? all, 'network')
}

/** Returns the external network for floating IPs. @throws {CloudError} invalid */
export function choosePublicNetwork(all: readonly Network[], requested: string | undefined): Network {
  const external = all.filter(isExternal)
  if (requested !== undefined) return requireNamed(external, requested, 'public_network')
  return external.find(({ is_default }) => is_default) ?? requireOne(external, 'public_network')
}

interface Named {
  readonly id: string
  readonly name: string
}

/** Returns the resource whose name or ID is the value of a setting. @throws {CloudError} invalid */
export function requireNamed<T extends Named>(all: readonly T[], value: string, setting: string): T {
  const found = all.filter(({ id, name }) => id === value || name === value)
  if (found.length > 0) return requireOne(found, setting)
  throw new CloudError('invalid', `${value} was not found`, { hint: formatChoices(all, setting) })
}

/** Returns the only candidate for a setting. @throws {CloudError} invalid */
export function requireOne<T extends Named>(candidates: readonly T[], setting: string): T {
  const [first, second] = candidates
  if (first !== undefined && second === undefined) return first
  throw new CloudError('invalid', `The project has ${candidates.length || 'no'} candidates for "${setting}"`, {
    hint: formatChoices(candidates, setting),
  })
}

function formatChoices(all: readonly Named[], setting: string): string {
  if (all.length === 0) return `Ask the cloud's operators what to use as "${setting}".`
  const isUnique = (name: string) => name !== '' && all.filter((other) => other.name === name).length === 1
  const values = all.slice(0, MAX_CHOICES).map(({ id, name }) => (isUnique(name) ? name : id))
  return `Set "${setting}" to one of: ${values.join(', ')}.`
}
