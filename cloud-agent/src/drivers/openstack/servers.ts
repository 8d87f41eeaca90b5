import { type Static, Type } from 'typebox'
import type { Instance, InstanceState, InstanceTags } from '../../cloud/cloud.ts'
import { isInstanceName } from '../../cloud/instance-name.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { failureOf } from './openstack-error.ts'

/** Tag on every server that Muster creates, so that lists can filter by it. */
export const MUSTER_TAG = 'muster'
const AGENT_TAG = 'muster-agent='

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
  'OS-EXT-STS:task_state': Type.Optional(Type.Union([Type.String(), Type.Null()])),
})

/** Encodes instance tags as Nova server tags. */
export function novaTagsOf({ name, agent }: InstanceTags): readonly string[] {
  return [MUSTER_TAG, name, AGENT_TAG + agent]
}

/** Converts a Nova server to an instance. @throws {CloudError} unavailable */
export function instanceOf(value: unknown): Instance {
  const server = decodeResponse(Server, value, 'compute')
  const createdAt = Date.parse(server.created ?? '')
  const state = stateOf(server)
  return {
    id: server.id,
    tags: tagsOf(server.tags ?? []),
    state,
    failure: state === 'failed' ? failureOf(server.fault) : undefined,
    addresses: addressesOf(server),
    createdAt: Number.isNaN(createdAt) ? undefined : createdAt,
  }
}

/** Whether a server is only soft-deleted. It then consumes quota until it is reclaimed or force-deleted. */
export function isSoftDeleted(value: unknown): boolean {
  return decodeResponse(Server, value, 'compute').status === 'SOFT_DELETED'
}

function tagsOf(tags: readonly string[]): InstanceTags | undefined {
  const name = tags.find(isInstanceName)
  const agent = tags.find((tag) => tag.startsWith(AGENT_TAG))?.slice(AGENT_TAG.length)
  return name === undefined || agent === undefined ? undefined : { name, agent }
}

const STATES: Readonly<Record<string, InstanceState>> = {
  BUILD: 'starting',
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

/** Unlisted statuses (REBOOT, MIGRATING, RESIZE, …) count as running. */
function stateOf({ status, 'OS-EXT-STS:task_state': task }: Static<typeof Server>): InstanceState {
  return task === 'deleting' || task === 'soft-deleting' ? 'ending' : (STATES[status] ?? 'running')
}

function addressesOf({ addresses = {} }: Static<typeof Server>): readonly string[] {
  const all = Object.values(addresses).flat()
  const isExternal = (item: (typeof all)[number]) => item['OS-EXT-IPS:type'] === 'floating'
  return [...all.filter((item) => !isExternal(item)), ...all.filter(isExternal)].map(({ addr }) => addr)
}
