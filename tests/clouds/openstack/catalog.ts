import type { OpenstackRequest } from './request.ts'

/** The image name that tests and definitions use. */
export const IMAGE = 'debian'
export const FLAVOR = 'small'
export const FLAVOR_ID = 'small-1'

interface Created {
  readonly id: string
}

/** Creates a flavor, an image, and a project network with external access. */
export async function addCatalog(call: OpenstackRequest, projectId: string): Promise<void> {
  const flavor = { name: FLAVOR, id: FLAVOR_ID, vcpus: 1, ram: 512, disk: 1 }
  await call('compute', 'POST', '/flavors', { flavor })
  await addImage(call, IMAGE)
  await addNetworks(call, projectId)
}

/** Adds a public image, and returns its ID. Without a disk, nothing boots from it. */
export async function addImage(call: OpenstackRequest, name: string, qcow2?: Uint8Array): Promise<string> {
  const image = { name, disk_format: qcow2 ? 'qcow2' : 'raw', container_format: 'bare', visibility: 'public' }
  const { id } = await call<Created>('image', 'POST', '/v2/images', image)
  await call('image', 'PUT', `/v2/images/${id}/file`, qcow2 ?? new Uint8Array(65_536))
  return id
}

/** Adds the network of the floating addresses, and returns its ID. */
export async function addExternalNetwork(call: OpenstackRequest): Promise<string> {
  const physical = { 'provider:network_type': 'flat', 'provider:physical_network': 'outside' }
  const outside = await create(call, 'network', { name: 'outside', 'router:external': true, ...physical })
  await create(call, 'subnet', { network_id: outside, ip_version: 4, cidr: '198.51.100.0/24', enable_dhcp: false })
  return outside
}

async function create(call: OpenstackRequest, kind: string, fields: object): Promise<string> {
  const response = await call<Readonly<Record<string, Created>>>('network', 'POST', `/v2.0/${kind}s`, {
    [kind]: fields,
  })
  return response[kind]?.id ?? ''
}

async function addNetworks(call: OpenstackRequest, projectId: string): Promise<void> {
  const outside = await addExternalNetwork(call)
  const inside = await create(call, 'network', { name: 'inside', project_id: projectId })
  const subnet = { network_id: inside, project_id: projectId, ip_version: 4, cidr: '10.77.0.0/24' }
  const subnetId = await create(call, 'subnet', { ...subnet, enable_dhcp: false })
  const router = { name: 'router', project_id: projectId, external_gateway_info: { network_id: outside } }
  const routerId = await create(call, 'router', router)
  await call('network', 'PUT', `/v2.0/routers/${routerId}/add_router_interface`, { subnet_id: subnetId })
}
