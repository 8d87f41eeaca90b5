import { type Static, Type } from 'typebox'
import type { Instance, InstanceState, InstanceTags } from '../../cloud/cloud.ts'
import { isInstanceName } from '../../cloud/instance-name.ts'
import type { PowerAction } from '../../cloud/power.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import type { OpenstackClient } from './openstack-client.ts'
import { failureOf } from './openstack-error.ts'

/** Tag on every server that Muster creates, so that lists can filter by it. */
export const MUSTER_TAG = 'muster'
const AGENT_TAG = 'muster-agent='
const SERVER_NOT_FOUND = /"itemNotFound".*Instance (\S+ )?could not be found/s

const ServerResponse = Type.Object({ server: Type.Unknown() })
/** A Nova server. Most fields are optional, because a server in an unreachable cell has little more than its ID. */
const Server = Type.Object({
  id: Type.String(),
  status: Type.String(),
  created: Type.Optional(Type.String()),
  tags: Type.Optional(Type.Array(Type.String())),
  addresses: Type.Optional(
    Type.Record(
      Type.String(),
      Type.Array(Type.Object({ addr: Type.String(), 'OS-EXT-IPS:type': Type.Optional(Type.String()) })),
    ),
  ),
  fault: Type.Optional(Type.Object({ code: Type.Optional(Type.Number()), message: Type.Optional(Type.String()) })),
  'os-extended-volumes:volumes_attached': Type.Optional(
    Type.Array(Type.Object({ id: Type.String(), delete_on_termination: Type.Optional(Type.Boolean()) })),
  ),
  'OS-EXT-AZ:availability_zone': Type.Optional(Type.Union([Type.String(), Type.Null()])),
  'OS-EXT-STS:task_state': Type.Optional(Type.Union([Type.String(), Type.Null()])),
})

/** Encodes instance tags as Nova server tags. */
export function novaTagsOf({ name, agent }: InstanceTags): readonly string[] {
  return [MUSTER_TAG, name, AGENT_TAG + agent]
}

/** An instance with Nova's own status, such as `SHELVED`. */
export interface NovaInstance extends Instance {
  readonly status: string
  /** IDs of the volumes that Nova deletes with it. */
  readonly rootVolumes: readonly string[]
}

/** Gets a server. Undefined means that Nova confirms it does not exist. */
export async function getServer(
  client: OpenstackClient,
  id: string,
  signal: AbortSignal,
): Promise<NovaInstance | undefined> {
  const path = `/servers/${encodeURIComponent(id)}`
  const response = await client.call({ service: 'compute', path, notFound: SERVER_NOT_FOUND }, signal)
  return response === undefined ? undefined : instanceOf(decodeResponse(ServerResponse, response, 'compute').server)
}

/** Converts a Nova server to an instance. @throws {CloudError} unavailable */
export function instanceOf(value: unknown): NovaInstance {
  const server = decodeResponse(Server, value, 'compute')
  const createdAt = Date.parse(server.created ?? '')
  const state = stateOf(server)
  const zone = server['OS-EXT-AZ:availability_zone']
  const volumes = server['os-extended-volumes:volumes_attached'] ?? []
  return {
    id: server.id,
    status: server.status,
    rootVolumes: volumes.filter((volume) => volume.delete_on_termination).map(({ id }) => id),
    tags: tagsOf(server.tags ?? []),
    state,
    failure: state === 'failed' ? failureOf(server.fault) : undefined,
    ...(zone ? { zone } : {}),
    addresses: addressesOf(server),
    createdAt: Number.isNaN(createdAt) ? undefined : createdAt,
  }
}

function tagsOf(tags: readonly string[]): InstanceTags | undefined {
  const name = tags.find(isInstanceName)
  const agent = tags.find((tag) => tag.startsWith(AGENT_TAG))?.slice(AGENT_TAG.length)
  return name === undefined || agent === undefined ? undefined : { name, agent }
}

const STATES: Readonly<Record<string, InstanceState>> = {
  BUILD: 'starting',
  REBOOT: 'starting',
  HARD_REBOOT: 'starting',
  ERROR: 'failed',
  DELETED: 'ending',
  SOFT_DELETED: 'ending',
  SHUTOFF: 'stopped',
  STOPPED: 'stopped',
  PAUSED: 'stopped',
  SUSPENDED: 'stopped',
  SHELVED: 'stopped',
  SHELVED_OFFLOADED: 'stopped',
  UNKNOWN: 'unknown',
}

/** The status keeps its old value while one of these tasks runs. */
const TASK_STATES: Readonly<Record<string, InstanceState>> = {
  deleting: 'ending',
  'soft-deleting': 'ending',
  'powering-off': 'stopping',
  pausing: 'stopping',
  suspending: 'stopping',
  shelving: 'stopping',
  shelving_image_pending_upload: 'stopping',
  shelving_image_uploading: 'stopping',
  shelving_offloading: 'stopping',
  'powering-on': 'starting',
  unpausing: 'starting',
  resuming: 'starting',
  unshelving: 'starting',
  spawning: 'starting',
}

/** Unlisted statuses (MIGRATING, RESIZE, …) count as running. */
function stateOf({ status, 'OS-EXT-STS:task_state': task }: Static<typeof Server>): InstanceState {
  const taskState = TASK_STATES[task ?? '']
  // A task that was interrupted stays recorded on a server in ERROR.
  if (status === 'ERROR' && taskState !== 'ending') return 'failed'
  return taskState ?? STATES[status] ?? 'running'
}

/** Each way of stopping a server has its own way back. */
const START_ACTIONS: Readonly<Record<string, string>> = {
  PAUSED: 'unpause',
  SUSPENDED: 'resume',
  SHELVED: 'unshelve',
  SHELVED_OFFLOADED: 'unshelve',
}

/** Builds the body of `POST /servers/ID/action`. */
export function powerRequest(action: PowerAction, { status }: NovaInstance): object {
  if (action === 'stop') return { 'os-stop': null }
  // Only a hard reboot leaves ERROR. A soft one becomes hard by itself if the guest does not respond.
  if (status === 'ERROR') return { reboot: { type: 'HARD' } }
  if (action === 'reboot') return { reboot: { type: status === 'ACTIVE' ? 'SOFT' : 'HARD' } }
  return { [START_ACTIONS[status] ?? 'os-start']: null }
}

function addressesOf({ addresses = {} }: Static<typeof Server>): readonly string[] {
  const all = Object.values(addresses).flat()
  const isExternal = (item: (typeof all)[number]) => item['OS-EXT-IPS:type'] === 'floating'
  return [...all.filter((item) => !isExternal(item)), ...all.filter(isExternal)].map(({ addr }) => addr)
}
