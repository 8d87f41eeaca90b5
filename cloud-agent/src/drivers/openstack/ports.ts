import { Type } from 'typebox'
import type { CreateRequest } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { type SecurityGroupSettings, securityGroupsFor } from '../settings/guest-settings.ts'
import type { OpenstackClient } from './openstack-client.ts'
import type { OpenstackSettings } from './openstack-settings.ts'

const Network = Type.Object({
  id: Type.String(),
  name: Type.String(),
  'router:external': Type.Optional(Type.Boolean()),
})
const SecurityGroup = Type.Object({ id: Type.String(), name: Type.String() })
const Port = Type.Object({
  id: Type.String(),
  name: Type.String(),
  device_id: Type.Optional(Type.Union([Type.String(), Type.Null()])),
})
const FloatingIp = Type.Object({
  id: Type.String(),
  description: Type.Optional(Type.Union([Type.String(), Type.Null()])),
  port_id: Type.Optional(Type.Union([Type.String(), Type.Null()])),
})
const CreateResponse = Type.Object({ id: Type.String() })

/** Manages the Neutron port of each server, and a floating IP for public ones. */
export interface Ports {
  /** Creates the port for an instance and returns its ID. */
  create(request: Pick<CreateRequest, 'tags' | 'isGuest'>, signal: AbortSignal): Promise<string>
  /** Attaches a floating IP to a port, unless its network is already external. */
  attachFloatingIp(request: CreateRequest, port: string, signal: AbortSignal): Promise<void>
  /** Returns the ID of the server that uses a port, if any. */
  attachedServerOf(port: string, signal: AbortSignal): Promise<string | undefined>
  /** Deletes an instance's ports and floating IPs, including those whose create response was lost. */
  release(name: string, port: string | undefined, signal: AbortSignal): Promise<void>
}

type NetworkSettings = Pick<OpenstackSettings, 'network' | 'public_network'> & SecurityGroupSettings

export function createPorts(client: OpenstackClient, settings: NetworkSettings): Ports {
  const list = async (path: string, key: string, signal: AbortSignal) =>
    // Clouds without routers have no floating IPs and return 404.
    client.list({ service: 'network', path, key, toleratedStatuses: [404] }, signal)
  // Some clouds show `router:external` only to the network's owner, but let everyone filter by it.
  const networks = async (signal: AbortSignal) => {
    const [all, external] = await Promise.all([
      list('/networks', 'networks', signal),
      list('/networks?router:external=true', 'networks', signal),
    ])
    const isExternal = (id: string) => external.some((item) => item.id === id)
    return all
      .map((row) => decodeResponse(Network, row, 'network'))
      .map((item) => ({ ...item, 'router:external': item['router:external'] ?? isExternal(item.id) }))
  }
  const createResource = async (path: string, key: string, value: unknown, signal: AbortSignal) => {
    const response = await client.call({ service: 'network', method: 'POST', path, body: { [key]: value } }, signal)
    return decodeResponse(Type.Object({ [key]: CreateResponse }), response, 'network')[key]?.id ?? ''
  }
  const remove = (path: string, signal: AbortSignal) =>
    client.call({ service: 'network', method: 'DELETE', path, toleratedStatuses: [404] }, signal)

  return {
    async create({ tags: { name, agent }, ...request }, signal) {
      const network = chooseNetwork(await networks(signal), settings.network)
      const groups = await groupIds(securityGroupsFor(request, settings), (path) =>
        list(path, 'security_groups', signal),
      )
      const security = groups.length === 0 ? {} : { security_groups: groups }
      const port = { name, description: `Muster, agent ${agent}`, network_id: network.id, ...security }
      return createResource('/ports', 'port', port, signal)
    },
    async attachFloatingIp({ tags }, port, signal) {
      const all = await networks(signal)
      if (chooseNetwork(all, settings.network)['router:external'] === true) return
      const { id } = choosePublicNetwork(all, settings.public_network)
      const address = { floating_network_id: id, port_id: port, description: tags.name }
      await createResource('/floatingips', 'floatingip', address, signal)
    },
    async attachedServerOf(port, signal) {
      const response = await client.call(
        { service: 'network', path: `/ports/${port}`, toleratedStatuses: [404] },
        signal,
      )
      if (response === undefined) return undefined
      return decodeResponse(Type.Object({ port: Port }), response, 'network').port.device_id || undefined
    },
    async release(name, port, signal) {
      const portsByName = (await list(`/ports?name=${name}`, 'ports', signal)).map((row) =>
        decodeResponse(Port, row, 'network'),
      )
      // Filter again, because clouds ignore query filters that they do not support.
      const ports = new Set(portsByName.filter((item) => item.name === name).map(({ id }) => id))
      if (port !== undefined) ports.add(port)
      const addresses = (await list(`/floatingips?description=${name}`, 'floatingips', signal))
        .map((row) => decodeResponse(FloatingIp, row, 'network'))
        .filter(({ description, port_id }) => description === name || ports.has(port_id ?? ''))
      for (const { id } of addresses) await remove(`/floatingips/${id}`, signal)
      for (const id of ports) await remove(`/ports/${id}`, signal)
    },
  }
}

interface NetworkRow {
  readonly id: string
  readonly name: string
  readonly 'router:external'?: boolean
}

/** Returns the configured network, or the only candidate if none is configured. @throws {CloudError} invalid */
export function chooseNetwork(all: readonly NetworkRow[], requested: string | undefined): NetworkRow {
  if (requested !== undefined) return requireSingleMatch(all.filter(hasIdOrName(requested)), all, 'network')
  const internalNetworks = all.filter((item) => item['router:external'] !== true)
  return requireSingleMatch(internalNetworks.length === 0 ? all : internalNetworks, all, 'network')
}

/** Returns the external network for floating IPs. @throws {CloudError} invalid */
export function choosePublicNetwork(all: readonly NetworkRow[], requested: string | undefined): NetworkRow {
  const external = all.filter((item) => item['router:external'] === true)
  return requireSingleMatch(
    requested === undefined ? external : external.filter(hasIdOrName(requested)),
    external,
    'public_network',
  )
}

function requireSingleMatch<T extends { readonly name: string }>(
  found: readonly T[],
  all: readonly T[],
  setting: string,
): T {
  const [first, second] = found
  if (first !== undefined && second === undefined) return first
  const names = all.map(({ name }) => name).slice(0, 20)
  throw new CloudError('invalid', `${found.length} networks or groups match the "${setting}" setting`, {
    hint: `Set "${setting}" to one of: ${names.join(', ') || '(none)'}.`,
  })
}

async function groupIds(
  requested: readonly string[],
  list: (path: string) => Promise<readonly unknown[]>,
): Promise<readonly string[]> {
  if (requested.length === 0) return []
  const all = (await list('/security-groups')).map((row) => decodeResponse(SecurityGroup, row, 'network'))
  return requested.map((item) => requireSingleMatch(all.filter(hasIdOrName(item)), all, 'security_groups').id)
}

function hasIdOrName(requested: string): (item: { readonly id: string; readonly name: string }) => boolean {
  return ({ id, name }) => id === requested || name === requested
}
