import type { PlayedMachine, PlayedState } from './fake-machines.ts'
import {
  fieldsOf,
  type Handler,
  type OpenstackCall,
  type OpenstackReply,
  type OpenstackWorld,
  pageOf,
  Refusal,
  type ServerOrder,
  uuid,
} from './openstack-world.ts'

export const OPENSTACK_FLAVOR = uuid('a', 1)
export const OPENSTACK_IMAGE = uuid('b', 1)

const MAX_USER_DATA = 65_535
const ORDER_FIELDS = ['name', 'imageRef', 'flavorRef', 'user_data', 'tags', 'networks', 'min_count', 'max_count']

const FLAVOR = {
  id: OPENSTACK_FLAVOR,
  name: 'm1.small',
  vcpus: 1,
  ram: 2048,
  disk: 10,
  'os-flavor-access:is_public': true,
}
export const IMAGE = { id: OPENSTACK_IMAGE, name: 'debian', status: 'active', tags: [], min_disk: 2, min_ram: 0 }

const STATES: Readonly<Record<PlayedState, string>> = {
  starting: 'BUILD',
  running: 'ACTIVE',
  failed: 'ERROR',
  ending: 'ACTIVE',
}

/** The faked part of nova, by method and path. */
export const COMPUTE: Readonly<Record<string, Handler>> = {
  'GET /': () => ({
    status: 200,
    body: { version: { id: 'v2.1', status: 'CURRENT', version: '2.93', min_version: '2.1' } },
  }),
  'GET /flavors/detail': (world, { query }) => pageOf(world, 'flavors', [FLAVOR], query),
  'GET /flavors/ID': () => ({ status: 200, body: { flavor: FLAVOR } }),
  'GET /limits': ({ machines }) => {
    const absolute = { maxTotalInstances: 10, totalInstancesUsed: machines.machines().length, maxTotalCores: -1 }
    return { status: 200, body: { limits: { rate: [], absolute } } }
  },
  // Filters that a member may not use are ignored.
  'GET /servers/detail'(world, { query, microversion }) {
    const selected = query.get('tags')?.split(',') ?? []
    const listed = world.machines.listed().filter(({ request }) => selected.every((tag) => request.tags.includes(tag)))
    const rows = listed.map((machine) => serverOf(world, machine, microversion))
    return pageOf(world, 'servers', rows, query)
  },
  'POST /servers': createServer,
  'GET /servers/ID': (world, { parts: [id = ''], microversion }) => ({
    status: 200,
    body: { server: serverOf(world, find(world, id), microversion) },
  }),
  'DELETE /servers/ID'(world, { parts: [id = ''] }) {
    world.machines.remove(find(world, id))
    return { status: 204 }
  },
  'POST /servers/ID/action'(world, { parts: [id = ''], body }) {
    find(world, id)
    fieldsOf(body, ['os-getConsoleOutput'])
    return { status: 200, body: { output: `booting ${id}\nlogin:` } }
  },
}

function find({ machines }: OpenstackWorld, id: string): PlayedMachine<ServerOrder> {
  const machine = machines.get(id)
  if (machine === undefined) throw new Refusal(404, 'itemNotFound', `Instance ${id} could not be found.`)
  return machine
}

function createServer(world: OpenstackWorld, { body, microversion }: OpenstackCall): OpenstackReply {
  const order = fieldsOf(fieldsOf(body, ['server'])['server'], ORDER_FIELDS)
  const { name, imageRef, flavorRef, user_data: data = '', tags = [], networks } = order
  if (microversion < 52 && order['tags'] !== undefined)
    fieldsOf(
      order,
      ORDER_FIELDS.filter((field) => field !== 'tags'),
    )
  if (typeof data !== 'string' || data.length > MAX_USER_DATA || !/^[A-Za-z0-9+/]*={0,2}$/.test(data)) {
    throw new Refusal(
      400,
      'badRequest',
      `Invalid input for field/attribute user_data. Value: ${data}. '${data}' is not a 'base64'`,
    )
  }
  if (imageRef !== OPENSTACK_IMAGE)
    throw new Refusal(400, 'badRequest', `Invalid imageRef provided. User data was ${data}`)
  if (flavorRef !== OPENSTACK_FLAVOR) throw new Refusal(400, 'badRequest', 'Invalid flavorRef provided.')
  if (!Array.isArray(tags) || tags.some((tag) => typeof tag !== 'string' || !/^[^/,]{1,60}$/.test(tag))) {
    throw new Refusal(400, 'badRequest', 'Invalid input for field/attribute tags.')
  }
  const [network] = Array.isArray(networks) ? (networks as readonly { readonly port?: string }[]) : []
  const port = world.ports.get(network?.port ?? '')
  if (port === undefined) throw new Refusal(400, 'badRequest', `Port ${network?.port} could not be found.`)
  const isUsed = world.machines.machines().some(({ request }) => request.port === port.id)
  if (isUsed) throw new Refusal(409, 'conflictingRequest', `Port ${port.id} is still in use.`)
  const request = { name: String(name), imageRef, flavorRef, user_data: data, tags, port: port.id }
  const machine = world.machines.add((number) => uuid('c', number), request)
  if (machine !== undefined)
    return { status: 202, body: { server: { id: machine.id, adminPass: 'played', links: [] } } }
  const text = 'Quota exceeded for instances: Requested 1, but already used 0 of 0 instances'
  throw new Refusal(403, 'forbidden', text)
}

function serverOf(world: OpenstackWorld, machine: PlayedMachine<ServerOrder>, microversion: number) {
  const { id, request, createdAt, removedAt } = machine
  const state = world.machines.stateOf(machine)
  const port = world.ports.get(request.port)
  const outside = [...world.addresses.values()].filter(({ port_id }) => port_id === request.port)
  const addresses = [
    { addr: port?.address, version: 4, 'OS-EXT-IPS:type': 'fixed' },
    ...outside.map((one) => ({ addr: one.floating_ip_address, version: 4, 'OS-EXT-IPS:type': 'floating' })),
  ]
  const fault = { code: 413, message: 'Quota exceeded for instances: Requested 1', created: '2026-01-01T00:00:00Z' }
  return {
    id,
    name: request.name,
    status: STATES[state],
    'OS-EXT-STS:task_state': removedAt === undefined ? null : 'deleting',
    created: new Date(1_767_225_600_000 + createdAt).toISOString(),
    tags: request.tags,
    metadata: {},
    addresses: state === 'running' && port !== undefined ? { inside: addresses } : {},
    // Newer microversions embed the original flavor, without an ID.
    flavor: microversion < 47 ? { id: FLAVOR.id } : { original_name: FLAVOR.name, vcpus: 1, ram: 2048, disk: 10 },
    image: { id: request.imageRef },
    ...(state === 'failed' ? { fault } : {}),
  }
}
