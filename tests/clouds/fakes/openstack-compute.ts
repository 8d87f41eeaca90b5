import type { PlayedMachine, PlayedState } from './fake-machines.ts'
import { addressOf } from './openstack-network.ts'
import { findVolume, newVolumeId, zonesOf } from './openstack-volume.ts'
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
const ORDER_FIELDS = [
  'name',
  'imageRef',
  'flavorRef',
  'user_data',
  'tags',
  'networks',
  'min_count',
  'max_count',
  'availability_zone',
  'block_device_mapping_v2',
]
const ZONES = ['nova', 'east']

const FLAVOR = {
  id: OPENSTACK_FLAVOR,
  name: 'm1.small',
  vcpus: 1,
  ram: 2048,
  disk: 10,
  'os-flavor-access:is_public': true,
}
export const IMAGE = {
  id: OPENSTACK_IMAGE,
  name: 'debian',
  status: 'active',
  visibility: 'public',
  tags: [],
  min_disk: 2,
  min_ram: 0,
}

/** The statuses from which each action starts a server. */
const START_ACTIONS: Readonly<Record<string, readonly string[]>> = {
  'os-start': ['SHUTOFF'],
  unpause: ['PAUSED'],
  resume: ['SUSPENDED'],
  unshelve: ['SHELVED', 'SHELVED_OFFLOADED'],
}

/** A server keeps its status while a task runs. */
function statusOf(
  world: OpenstackWorld,
  machine: PlayedMachine<ServerOrder>,
): readonly [status: string, task: string | null] {
  if (world.softDeleted.has(machine.id)) return ['SOFT_DELETED', null]
  const statuses: Readonly<Record<PlayedState, readonly [string, string | null]>> = {
    starting: machine.boots === 1 ? ['BUILD', 'spawning'] : ['SHUTOFF', 'powering-on'],
    running: ['ACTIVE', null],
    stopping: ['ACTIVE', 'powering-off'],
    stopped: [machine.stoppedAs ?? '', null],
    failed: ['ERROR', null],
    ending: ['ACTIVE', 'deleting'],
  }
  return statuses[world.machines.stateOf(machine)]
}

/**
 * The faked part of nova, by method and path. Sources, in nova 26:
 * - `api/openstack/common.py` (`_STATE_MAP`): statuses and tasks
 * - `compute/api.py`: the states in which each action is allowed, locks, and soft deletion
 * - `compute/manager.py` (`terminate_instance`): a deletion that fails after the 204 leaves the server in ERROR
 */
export const COMPUTE: Readonly<Record<string, Handler>> = {
  'GET /': () => ({
    status: 200,
    body: { version: { id: 'v2.1', status: 'CURRENT', version: '2.93', min_version: '2.1' } },
  }),
  'GET /flavors/detail': (world, { query }) => pageOf(world, 'flavors', [FLAVOR, ...world.moreFlavors], query),
  'GET /flavors/ID': () => ({ status: 200, body: { flavor: FLAVOR } }),
  'GET /limits': ({ machines, quota }) => {
    const absolute = {
      maxTotalInstances: quota.instances,
      totalInstancesUsed: machines.machines().length,
      maxTotalCores: -1,
    }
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
    const machine = findUnlocked(world, id)
    if (world.isSoftDeleting) world.softDeleted.add(id)
    else removeServer(world, machine)
    return { status: 204 }
  },
  'GET /os-availability-zone': () => zonesOf(ZONES),
  'POST /servers/ID/os-volume_attachments'(world, { parts: [id = ''], body }) {
    const volumeId = String(fieldsOf(body['volumeAttachment'], ['volumeId'])['volumeId'])
    const machine = findUnlocked(world, id)
    const volume = findVolume(world, volumeId, 'available')
    if (statusOf(world, machine)[0] === 'BUILD')
      throw new Refusal(
        409,
        'conflictingRequest',
        `Cannot 'attach_volume' instance ${id} while it is in vm_state building`,
      )
    // As with `cross_az_attach = False`.
    if (world.volumeZones.length > 1 && volume.request['availability_zone'] !== machine.request.zone)
      throw new Refusal(
        400,
        'badRequest',
        `Invalid volume: Instance ${id} and volume ${volumeId} are not in the same availability_zone.`,
      )
    world.volumes.attach(volume, id)
    return { status: 200, body: { volumeAttachment: { id: volumeId, serverId: id, volumeId, device: '/dev/vdb' } } }
  },
  'DELETE /servers/ID/os-volume_attachments/ID'(world, { parts: [id = '', volumeId = ''] }) {
    findUnlocked(world, id)
    world.volumes.detach(findVolume(world, volumeId, 'in-use'))
    return { status: 202 }
  },
  'POST /servers/ID/action'(world, { parts: [id = ''], body }) {
    const [action = ''] = Object.keys(
      fieldsOf(body, [
        'os-getConsoleOutput',
        'forceDelete',
        'os-stop',
        'shelve',
        'reboot',
        ...Object.keys(START_ACTIONS),
      ]),
    )
    if (action === 'os-getConsoleOutput')
      return { status: 200, body: { output: `booting ${find(world, id).id}\nlogin:` } }
    if (world.forbiddenActions.has(action))
      throw new Refusal(403, 'forbidden', `Policy doesn't allow ${action} to be performed.`)
    act(world, findUnlocked(world, id), action, JSON.stringify(body).includes('HARD'))
    return { status: 202 }
  },
}

function act(world: OpenstackWorld, machine: PlayedMachine<ServerOrder>, action: string, isHard: boolean): void {
  const { machines, softDeleted } = world
  if (action === 'forceDelete') {
    softDeleted.delete(machine.id)
    removeServer(world, machine)
    return
  }
  const [status, task] = statusOf(world, machine)
  const rebootable = isHard ? ['ACTIVE', 'SHUTOFF', 'PAUSED', 'SUSPENDED', 'ERROR'] : ['ACTIVE']
  const allowed = START_ACTIONS[action] ?? (action === 'reboot' ? rebootable : ['ACTIVE', 'ERROR'])
  if (task !== null || !allowed.includes(status)) {
    const state = task === null ? `vm_state ${status}` : `task_state ${task}`
    throw new Refusal(409, 'conflictingRequest', `Cannot '${action}' instance ${machine.id} while it is in ${state}`)
  }
  if (action === 'os-stop') machines.stop(machine, 'SHUTOFF')
  else if (action === 'shelve') machines.stop(machine, 'SHELVED_OFFLOADED')
  else machines.start(machine)
}

/** Nova only logs a failure to delete a root volume. */
function removeServer({ machines, volumes, snapshotted }: OpenstackWorld, machine: PlayedMachine<ServerOrder>): void {
  for (const volume of volumes.of(machine.id))
    if (volume.request['delete_on_termination'] === true && !snapshotted.has(volume.id)) volumes.remove(volume)
  machines.remove(machine)
}

function findUnlocked(world: OpenstackWorld, id: string): PlayedMachine<ServerOrder> {
  const machine = find(world, id)
  if (machine.isProtected) throw new Refusal(409, 'conflictingRequest', `Instance ${id} is locked`)
  return machine
}

function find({ machines }: OpenstackWorld, id: string): PlayedMachine<ServerOrder> {
  const machine = machines.get(id)
  if (machine === undefined) throw new Refusal(404, 'itemNotFound', `Instance ${id} could not be found.`)
  return machine
}

function createServer(world: OpenstackWorld, { body, microversion }: OpenstackCall): OpenstackReply {
  const order = fieldsOf(fieldsOf(body, ['server'])['server'], ORDER_FIELDS)
  const [rootVolume] = (order['block_device_mapping_v2'] ?? []) as readonly Readonly<Record<string, unknown>>[]
  const { name, imageRef = rootVolume?.['uuid'], flavorRef, user_data: data = '', tags = [], networks } = order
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
  const port = world.neutron.port.get(network?.port ?? '')
  if (port === undefined) throw new Refusal(400, 'badRequest', `Port ${network?.port} could not be found.`)
  const isUsed = world.machines.machines().some(({ request }) => request.port === port.id)
  if (isUsed) throw new Refusal(409, 'conflictingRequest', `Port ${port.id} is still in use.`)
  const zone = zoneOf(order)
  const request = { name: String(name), imageRef, flavorRef, user_data: data, tags, port: port.id, zone }
  const machine = world.machines.add((number) => uuid('c', number), request)
  if (machine === undefined)
    throw new Refusal(403, 'forbidden', 'Quota exceeded for instances: Requested 1, but already used 0 of 0 instances')
  const volume = rootVolume && world.volumes.add(newVolumeId, rootVolume, Number(rootVolume['volume_size']))
  if (volume !== undefined) world.volumes.attach(volume, machine.id)
  return { status: 202, body: { server: { id: machine.id, adminPass: 'played', links: [] } } }
}

function zoneOf({ availability_zone: zone = 'nova' }: Readonly<Record<string, unknown>>): string {
  if (ZONES.includes(String(zone))) return String(zone)
  throw new Refusal(400, 'badRequest', 'The requested availability zone is not available')
}

function serverOf(world: OpenstackWorld, machine: PlayedMachine<ServerOrder>, microversion: number) {
  const { id, request, createdAt, failedDeletion } = machine
  const [status, task] = statusOf(world, machine)
  const state = world.machines.stateOf(machine)
  const port = world.neutron.port.get(request.port)
  const outside = [...world.neutron.floatingip.values()].filter(({ port_id }) => port_id === request.port)
  const addresses = [
    { addr: addressOf(port), version: 4, 'OS-EXT-IPS:type': 'fixed' },
    ...outside.map((one) => ({ addr: one['floating_ip_address'], version: 4, 'OS-EXT-IPS:type': 'floating' })),
  ]
  const quotaFault = { code: 413, message: 'Quota exceeded for instances: Requested 1' }
  const fault = failedDeletion === undefined ? quotaFault : { code: 500, message: failedDeletion }
  return {
    id,
    name: request.name,
    status,
    'OS-EXT-STS:task_state': task,
    created: new Date(1_767_225_600_000 + createdAt).toISOString(),
    'OS-EXT-AZ:availability_zone': request.zone,
    tags: request.tags,
    metadata: {},
    'os-extended-volumes:volumes_attached': world.volumes
      .of(id)
      .map((volume) => ({ id: volume.id, delete_on_termination: volume.request['delete_on_termination'] ?? false })),
    addresses: state === 'running' && port !== undefined ? { inside: addresses } : {},
    // Newer microversions embed the original flavor, without an ID.
    flavor: microversion < 47 ? { id: FLAVOR.id } : { original_name: FLAVOR.name, vcpus: 1, ram: 2048, disk: 10 },
    image: { id: request.imageRef },
    ...(state === 'failed' ? { fault } : {}),
  }
}
