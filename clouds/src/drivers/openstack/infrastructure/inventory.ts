import { Type } from 'typebox'
import { decodeResponse } from '../../../http/decode-response.ts'
import type { FloatingIp } from '../floating-ips.ts'
import { isExternal, listNetworks, type Network } from '../networks.ts'
import { type NeutronKind, neutronOf, type Resource } from '../neutron.ts'
import type { OpenstackClient } from '../openstack-client.ts'
import { ignoreDenied } from '../openstack-error.ts'

/** A limit of -1 means unlimited. */
const Quotas = Type.Object({
  quota: Type.Record(Type.String(), Type.Object({ limit: Type.Number(), used: Type.Number() })),
})
/** The owners of a router's ports in a network, for plain, distributed and highly available routers. */
const ROUTER_INTERFACE = /^network:(router_interface|ha_router_replicated_interface)/

/** What a project has in Neutron. */
export interface Inventory {
  readonly project: string
  /** Includes shared and external networks, whose subnets may be hidden. */
  readonly networks: readonly Network[]
  readonly subnets: readonly Resource<'subnet'>[]
  readonly routers: readonly Resource<'router'>[]
  /** May include the ports of the operators' routers in the project's networks. */
  readonly ports: readonly Resource<'port'>[]
  readonly addresses: readonly FloatingIp[]
  /** Empty if the cloud has no security groups, because listing them creates the default group. */
  readonly groups: readonly Resource<'security_group'>[]
  /** Empty if the cloud does not show them. */
  readonly quotas: Readonly<Partial<Record<NeutronKind, { readonly limit: number; readonly used: number }>>>
}

/** Reads the inventory. What the user may not list counts as absent. */
export async function readInventory(client: OpenstackClient, signal: AbortSignal): Promise<Inventory> {
  const neutron = neutronOf(client, signal)
  const project = (await client.session(signal)).project.id
  const [networks, subnets = [], routers = [], ports = [], addresses = [], groups = []] = await Promise.all([
    listNetworks(neutron),
    neutron.list('subnet').catch(ignoreDenied),
    neutron.listOwn('router').catch(ignoreDenied),
    neutron.list('port').catch(ignoreDenied),
    neutron.listOwn('floatingip').catch(ignoreDenied),
    neutron.listOwn('security_group').catch(ignoreDenied),
  ])
  const path = `/quotas/${project}/details`
  const quotas = await client.call({ service: 'network', path, toleratedStatuses: [403, 404] }, signal)
  return {
    project,
    networks: networks.filter((network) => network.project_id === project || network.shared || isExternal(network)),
    subnets,
    routers,
    ports: ports.filter((port) => port.project_id === project || isRouterInterface(port)),
    addresses,
    groups,
    quotas: quotas === undefined ? {} : decodeResponse(Quotas, quotas, 'network').quota,
  }
}

/** Whether a port connects a router, whose ID is its `device_id`, to a network. */
export function isRouterInterface({ device_owner }: Resource<'port'>): boolean {
  return ROUTER_INTERFACE.test(device_owner ?? '')
}

/** Whether the quota allows that many more resources, as far as it is known. */
export function hasQuota({ quotas }: Inventory, kind: NeutronKind, count = 1): boolean {
  const { limit = -1, used = 0 } = quotas[kind] ?? {}
  return count === 0 || limit < 0 || used + count <= limit
}
