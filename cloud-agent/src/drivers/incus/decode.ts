import { type Static, Type } from 'typebox'
import type { Image, Instance, InstanceState, InstanceTags, Quota } from '../../cloud/cloud.ts'
import { isInstanceName } from '../../cloud/instance-name.ts'

/** Instance configuration key for the owning agent. */
export const AGENT_KEY = 'user.muster-agent'

const text = Type.Optional(Type.String())
const StringMap = Type.Record(Type.String(), Type.String())
const Devices = Type.Record(Type.String(), StringMap)

/** An instance. `state` is missing if its server is unreachable. */
export const InstanceRow = Type.Object({
  name: Type.String({ minLength: 1 }),
  status: Type.String(),
  created_at: text,
  config: Type.Optional(Type.Union([StringMap, Type.Null()])),
  state: Type.Optional(
    Type.Union([
      Type.Null(),
      Type.Object({
        network: Type.Optional(
          Type.Union([
            Type.Null(),
            Type.Record(
              Type.String(),
              Type.Object({ addresses: Type.Array(Type.Object({ address: Type.String(), scope: Type.String() })) }),
            ),
          ]),
        ),
      }),
    ]),
  ),
})

/** An image. `type` is `container` or `virtual-machine`. */
export const ImageRow = Type.Object({
  fingerprint: Type.String({ minLength: 1 }),
  type: text,
  public: Type.Optional(Type.Boolean()),
  aliases: Type.Optional(Type.Union([Type.Null(), Type.Array(Type.Object({ name: Type.String() }))])),
  properties: Type.Optional(Type.Union([Type.Null(), StringMap])),
})

/** A profile. Only its devices are used. */
export const ProfileRow = Type.Object({ devices: Devices })

/** A project's limits and usage. */
export const ProjectState = Type.Object({
  resources: Type.Record(Type.String(), Type.Object({ Limit: Type.Number(), Usage: Type.Number() })),
})

const STATES: Readonly<Record<string, InstanceState>> = {
  Pending: 'starting',
  Starting: 'starting',
  Running: 'running',
  Ready: 'running',
  Thawed: 'running',
  Stopping: 'stopping',
  Stopped: 'stopped',
  Freezing: 'stopping',
  Frozen: 'stopped',
}

/** An instance with the server's own status, such as `Frozen`. */
export interface IncusInstance extends Instance {
  readonly status: string
}

/** Decodes an instance, using its name as the ID. Statuses such as `Error` and `Aborting` map to `unknown`. */
export function decodeInstance({ name, status, created_at, config, state }: Static<typeof InstanceRow>): IncusInstance {
  const createdAt = Date.parse(created_at ?? '')
  const nics = Object.values(state?.network ?? {})
  return {
    id: name,
    status,
    tags: tagsOf(name, config?.[AGENT_KEY]),
    state: STATES[status] ?? 'unknown',
    failure: undefined,
    addresses: nics.flatMap(({ addresses }) =>
      addresses.flatMap((item) => (item.scope === 'global' ? item.address : [])),
    ),
    createdAt: Number.isNaN(createdAt) ? undefined : createdAt,
  }
}

function tagsOf(name: string, agent: string | undefined): InstanceTags | undefined {
  return isInstanceName(name) && agent !== undefined ? { name, agent } : undefined
}

/** Decodes an image. Its first alias becomes the name; the other aliases and the type become tags. */
export function decodeImage({
  fingerprint,
  type,
  aliases,
  properties,
  public: isPublic,
}: Static<typeof ImageRow>): Image {
  const aliasNames = (aliases ?? []).map(({ name }) => name).filter((name) => name !== '')
  const name = aliasNames[0] ?? properties?.['description'] ?? fingerprint.slice(0, 12)
  const tags = [...aliasNames.slice(1), ...(type === undefined ? [] : [type])]
  return {
    id: fingerprint,
    name,
    tags,
    minDiskGiB: undefined,
    minMemoryMiB: undefined,
    ...(isPublic === true ? { isPublic } : {}),
  }
}

const MIB = 1024 ** 2

/** Returns a project's remaining quota. A limit of -1 means unlimited. */
export function decodeQuota({ resources }: Static<typeof ProjectState>): Quota {
  const remaining = (name: string, unit = 1) => {
    const { Limit: limit = -1, Usage: used = 0 } = resources[name] ?? {}
    return limit < 0 ? undefined : Math.max(0, Math.floor((limit - used) / unit))
  }
  return { instances: remaining('instances'), cpus: remaining('cpu'), memoryMiB: remaining('memory', MIB) }
}
