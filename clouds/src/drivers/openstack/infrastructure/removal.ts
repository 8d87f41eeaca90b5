import { CloudError } from '../../../cloud/cloud-error.ts'
import { gatewayInName, gatewayOfTag, resourceName } from '../../../cloud/gateway-names.ts'
import { IMAGE_KIND, type InfrastructureResource } from '../../../cloud/infrastructure.ts'
import { type Neutron, type NeutronKind, neutronOf } from '../neutron.ts'
import type { OpenstackClient } from '../openstack-client.ts'
import { agentOfPort } from '../ports.ts'
import { deleteRootVolume, ROOT_VOLUME_KIND } from '../root-volumes.ts'
import { CREDENTIAL_KIND, deleteCredential } from './credential.ts'
import { deleteImage } from './image-import.ts'
import { type Inventory, isRouterInterface } from './inventory.ts'
import { KIND_NAMES } from './plan.ts'

/** The tag with which a gateway claims one of the project's floating IPs. The address itself stays. */
const CLAIM_KIND = 'tag on floating IP'
const DELETED_KINDS = ['floatingip', 'port', 'security_group', 'network', 'router'] as const

/** Selects what was created for any gateway, in an order in which it can be deleted. A subnet goes with its network. */
export function createdResources({
  project,
  addresses,
  ports,
  groups,
  networks,
  routers,
}: Inventory): readonly InfrastructureResource[] {
  const entry = (kind: string, id: string, name: string, gateway: string | undefined) =>
    gateway === undefined ? [] : [{ kind, id, name, gateway }]
  const byName = (kind: NeutronKind, rows: readonly { readonly id: string; readonly name: string }[]) =>
    rows.flatMap(({ id, name }) => entry(KIND_NAMES[kind], id, name, gatewayInName(name)))
  const ownNetworks = networks.filter(({ project_id }) => project_id === project)
  return [
    ...addresses.flatMap(({ id, floating_ip_address: address, description, tags = [] }) => [
      ...entry(KIND_NAMES.floatingip, id, address, gatewayInName(description ?? '')),
      ...tags.flatMap((tag) => entry(CLAIM_KIND, id, address, gatewayInName(tag))),
    ]),
    // An interrupted launch or deletion leaves a port without a server.
    ...ports
      .filter(({ device_id }) => !device_id)
      .flatMap((port) => entry(KIND_NAMES.port, port.id, port.name, gatewayOfTag(agentOfPort(port) ?? '')?.gateway)),
    ...byName('security_group', groups),
    ...byName('network', ownNetworks),
    ...byName('router', routers),
  ]
}

/** Deletes a resource. @throws {CloudError} conflict - it is in use */
export async function deleteResource(
  client: OpenstackClient,
  resource: InfrastructureResource,
  signal: AbortSignal,
): Promise<void> {
  const { id, gateway } = resource
  if (resource.kind === CREDENTIAL_KIND) return await deleteCredential(client, resource, signal)
  if (resource.kind === ROOT_VOLUME_KIND) return await deleteRootVolume(client, id, signal)
  if (resource.kind === IMAGE_KIND) return await deleteImage(client, id, signal)
  if (resource.kind === CLAIM_KIND) {
    const path = `/floatingips/${id}/tags/${resourceName(gateway)}`
    await client.call({ service: 'network', method: 'DELETE', path, notFound: /NeutronError/ }, signal)
    return
  }
  const kind = DELETED_KINDS.find((one) => KIND_NAMES[one] === resource.kind)
  if (kind === undefined) throw new Error(`unknown kind of resource: ${resource.kind}`)
  const neutron = neutronOf(client, signal)
  if (kind === 'network') await disconnect(neutron, resource)
  await neutron.delete(kind, id)
}

/** Takes a network off its router, unless that would cut off a server that somebody else has put there. */
async function disconnect(neutron: Neutron, { id, name }: InfrastructureResource): Promise<void> {
  const ports = (await neutron.list('port', { network_id: id })).filter(({ network_id }) => network_id === id)
  const used = ports.find(({ device_owner }) => !device_owner?.startsWith('network:'))
  if (used !== undefined) throw new CloudError('conflict', `The network ${name} still has the port ${used.id}`)
  for (const port of ports.filter(isRouterInterface)) {
    await neutron.put(`/routers/${port.device_id}/remove_router_interface`, { port_id: port.id })
  }
}
