import { Type } from 'typebox'
import type { CreateRequest, SettingProblem } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { isInstanceName } from '../../cloud/instance-name.ts'
import { unknownValues } from '../../cloud/setting-problems.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { type SecurityGroupSettings, securityGroupLists, securityGroupsFor } from '../settings/guest-settings.ts'
import type { OpenstackClient } from './openstack-client.ts'
import type { OpenstackSettings } from './openstack-settings.ts'
import { checkSecurityGroups, SecurityGroup } from './security-groups.ts'

const Network = Type.Object({
  id: Type.String(),
  name: Type.String(),
  'router:external': Type.Optional(Type.Boolean()),
  subnets: Type.Optional(Type.Array(Type.String())),
  port_security_enabled: Type.Optional(Type.Boolean()),
})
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

const PORT_NOT_FOUND = /PortNotFound/
const ADDRESS_NOT_FOUND = /FloatingIPNotFound/
/** Neutron's response for an extension that it does not have. Clouds without routers have no floating IPs. */
const NO_EXTENSION = /The resource could not be found/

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
  /** Returns the IDs of the ports that Muster created for a server. Nova forgets them when it deletes the server. */
  portsOf(server: string, signal: AbortSignal): Promise<readonly string[]>
  /** Deletes ports and their floating IPs. */
  delete(ports: readonly string[], signal: AbortSignal): Promise<void>
  /** Checks the networks and security groups. */
  checkSettings(signal: AbortSignal): Promise<readonly SettingProblem[]>
}

type NetworkSettings = Pick<OpenstackSettings, 'network' | 'public_network'> & SecurityGroupSettings

export function createPorts(client: OpenstackClient, settings: NetworkSettings): Ports {
  const list = async (path: string, key: string, signal: AbortSignal) =>
    client.list({ service: 'network', path, key }, signal)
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
  const remove = (path: string, notFound: RegExp, signal: AbortSignal) =>
    client.call({ service: 'network', method: 'DELETE', path, notFound }, signal)
  // Callers filter the results of both lists again, because clouds ignore query filters that they do not support.
  const listPorts = async (filter: string, signal: AbortSignal) =>
    (await list(`/ports?${filter}`, 'ports', signal)).map((row) => decodeResponse(Port, row, 'network'))
  const listAddresses = async (filter: string, signal: AbortSignal) => {
    const path = `/floatingips?${filter}`
    const rows = await client.list({ service: 'network', path, key: 'floatingips', notFound: NO_EXTENSION }, signal)
    return rows.map((row) => decodeResponse(FloatingIp, row, 'network'))
  }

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
        { service: 'network', path: `/ports/${port}`, notFound: PORT_NOT_FOUND },
        signal,
      )
      if (response === undefined) return undefined
      return decodeResponse(Type.Object({ port: Port }), response, 'network').port.device_id || undefined
    },
    async release(name, port, signal) {
      const ports = new Set(
        (await listPorts(`name=${name}`, signal)).flatMap((item) => (item.name === name ? item.id : [])),
      )
      if (port !== undefined) ports.add(port)
      for (const { id, description } of await listAddresses(`description=${name}`, signal)) {
        if (description === name) await remove(`/floatingips/${id}`, ADDRESS_NOT_FOUND, signal)
      }
      for (const id of ports) await remove(`/ports/${id}`, PORT_NOT_FOUND, signal)
    },
    async portsOf(server, signal) {
      const ports = await listPorts(`device_id=${encodeURIComponent(server)}`, signal)
      return ports.filter(({ name, device_id }) => device_id === server && isInstanceName(name)).map(({ id }) => id)
    },
    async delete(ports, signal) {
      for (const port of ports) {
        for (const { id, port_id, description } of await listAddresses(`port_id=${port}`, signal)) {
          // An address that someone attached by hand stays in the project.
          const isOurs = port_id === port && isInstanceName(description ?? '')
          if (isOurs) await remove(`/floatingips/${id}`, ADDRESS_NOT_FOUND, signal)
        }
        await remove(`/ports/${port}`, PORT_NOT_FOUND, signal)
      }
    },
    async checkSettings(signal) {
      const all = await networks(signal)
      const { network: requested, public_network: external } = settings
      const problems = [
        ...checkChoice('network', requested, all, () => chooseNetwork(all, requested)),
        // The setting is needed only for public machines.
        ...(external === undefined
          ? []
          : checkChoice(
              'public_network',
              external,
              all.filter((item) => item['router:external']),
              () => choosePublicNetwork(all, external),
            )),
      ]
      if (problems.length > 0) return problems
      const { name, subnets, port_security_enabled: hasFirewall = true } = chooseNetwork(all, requested)
      if (subnets?.length === 0) {
        return [
          {
            setting: 'network',
            message: `${name} has no subnet`,
            hint: 'Create a subnet in it, or choose another network.',
          },
        ]
      }
      const lists = securityGroupLists(settings).filter(([, names]) => hasFirewall || names.length > 0)
      const groups = lists.length === 0 ? [] : await list('/security-groups', 'security_groups', signal)
      return lists.flatMap(([setting, names]) => checkSecurityGroups(setting, names, groups))
    },
  }
}

/** Reports a network setting that matches no network, or several. */
function checkChoice(
  setting: string,
  requested: string | undefined,
  candidates: readonly NetworkRow[],
  choose: () => NetworkRow,
): readonly SettingProblem[] {
  const names = candidates.map(({ name }) => name)
  if (requested !== undefined && !candidates.some(hasIdOrName(requested)))
    return unknownValues(setting, [requested], names)
  try {
    choose()
    return []
  } catch (error) {
    if (!(error instanceof CloudError)) throw error
    return [{ setting, message: error.message, hint: error.hint ?? '' }]
  }
}

interface NetworkRow {
  readonly id: string
  readonly name: string
  readonly 'router:external'?: boolean
  readonly subnets?: readonly string[]
  readonly port_security_enabled?: boolean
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
