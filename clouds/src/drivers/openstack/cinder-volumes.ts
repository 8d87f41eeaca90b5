import { type Static, Type } from 'typebox'
import type { Instance, SettingProblem } from '../../cloud/cloud.ts'
import { CloudError, sanitizeCloudMessage } from '../../cloud/cloud-error.ts'
import { RecentIds } from '../../cloud/recent-ids.ts'
import { unknownValues } from '../../cloud/setting-problems.ts'
import {
  type CloudVolumes,
  requireAttachable,
  type Volume,
  type VolumeAttachment,
  type VolumeState,
  volumeOperations,
  volumeTagsOf,
} from '../../cloud/volumes.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { volumePriceOf } from '../settings/volume-settings.ts'
import { remainingIn } from './catalog.ts'
import type { OpenstackClient } from './openstack-client.ts'
import type { OpenstackSettings } from './openstack-settings.ts'
import { listZones } from './zones.ts'

const AGENT_KEY = 'muster-agent'
const LABEL_KEY = 'muster-label'
/** Matches Cinder's own 404, as opposed to that of a proxy. */
export const VOLUME_NOT_FOUND = /"itemNotFound".*Volume \S+ could not be found/s
/** Length at which virtio cuts a serial number. Nova sets it to the volume's ID. */
const SERIAL_CHARS = 20

const nullableText = Type.Optional(Type.Union([Type.String(), Type.Null()]))
const VolumeRow = Type.Object({
  id: Type.String({ minLength: 1 }),
  name: nullableText,
  status: Type.String(),
  size: Type.Number(),
  availability_zone: nullableText,
  /** In UTC, without saying so. */
  created_at: nullableText,
  metadata: Type.Optional(Type.Record(Type.String(), Type.String())),
  /** Only those that are complete. */
  attachments: Type.Array(Type.Object({ server_id: nullableText })),
})
const VolumeResponse = Type.Object({ volume: VolumeRow })
const CreateResponse = Type.Object({ volume: Type.Object({ id: Type.String({ minLength: 1 }) }) })
const AttachmentRow = Type.Object({ id: Type.String(), instance: nullableText, volume_id: Type.String() })
const Messages = Type.Object({ messages: Type.Array(Type.Object({ user_message: Type.String() })) })
const TypeRow = Type.Object({ id: Type.String(), name: Type.String() })

/** Maps statuses. Those that start with `error` are `failed`, and all others `busy`. */
const STATES: Readonly<Record<string, VolumeState>> = {
  creating: 'creating',
  available: 'ready',
  reserved: 'ready',
  attaching: 'ready',
  'in-use': 'ready',
  detaching: 'ready',
  'backing-up': 'ready',
  deleting: 'ending',
}

/** Checks that the configured volume type and zone exist. */
export async function checkVolumeSettings(
  client: OpenstackClient,
  settings: OpenstackSettings,
  signal: AbortSignal,
): Promise<readonly SettingProblem[]> {
  const { volume_type: type, volume_zone: zone } = settings
  const isPresent = (await client.session(signal)).services.volume !== undefined
  const rows =
    isPresent && type ? await client.list({ service: 'volume', path: '/types', key: 'volume_types' }, signal) : []
  const types = rows.map((row) => decodeResponse(TypeRow, row, 'volume'))
  const names = types.map(({ name }) => name)
  return [
    ...unknownValues('volume_type', type ? [type] : [], [...names, ...types.map(({ id }) => id)], names),
    ...unknownValues(
      'volume_zone',
      zone ? [zone] : [],
      isPresent && zone ? await listZones(client, 'volume', signal) : [],
    ),
  ]
}

/**
 * Creates the volume operations. Names are not unique and there is no idempotency token, so a create is never retried
 * after a lost response. Nova attaches and detaches, and by default keeps a volume when it deletes the server.
 */
export function createCinderVolumes(
  client: OpenstackClient,
  settings: Pick<OpenstackSettings, 'volume_type' | 'volume_zone' | 'volume_price' | 'currency' | 'availability_zones'>,
  getServer: (id: string, signal: AbortSignal) => Promise<Instance | undefined>,
): CloudVolumes {
  const hasCinder = async (signal: AbortSignal) => (await client.session(signal)).services.volume !== undefined
  /** The sizes that Cinder has accepted for volumes. */
  const requestedSizes = new RecentIds<number>()
  let knownZones: readonly string[] | undefined
  /**
   * The zones that tie a server to its volumes. Nova and Cinder name their zones independently, and if Cinder has just
   * one, it serves all of Nova's.
   */
  const sharedZones = async (signal: AbortSignal) => {
    if (knownZones !== undefined) return knownZones
    const own = await listZones(client, 'volume', signal)
    const compute = own.length < 2 ? [] : await listZones(client, 'compute', signal)
    knownZones = compute.filter((zone) => own.includes(zone))
    return knownZones
  }
  const attachmentRecords = async (id: string, signal: AbortSignal) => {
    const path = `/attachments?volume_id=${encodeURIComponent(id)}`
    const rows = await client.list({ service: 'volume', path, key: 'attachments' }, signal)
    return rows.map((row) => decodeResponse(AttachmentRow, row, 'volume')).filter(({ volume_id }) => volume_id === id)
  }
  const lastError = async (id: string, signal: AbortSignal) => {
    const response = await client.call({ service: 'volume', path: `/messages?resource_uuid=${id}` }, signal)
    return decodeResponse(Messages, response, 'volume').messages[0]?.user_message
  }
  const complete = async (row: Static<typeof VolumeRow>, signal: AbortSignal): Promise<Volume> => {
    const isAttaching = row.status === 'reserved' || row.status === 'attaching'
    const pending = isAttaching ? (await attachmentRecords(row.id, signal)).map(({ instance }) => instance ?? '') : []
    const volume = decodeVolume(row, await sharedZones(signal), pending)
    if (volume.state !== 'failed') return volume
    const reason = await lastError(row.id, signal).catch(() => undefined)
    return { ...volume, error: sanitizeCloudMessage(reason ?? `its status is ${row.status}`) }
  }
  const list = async (query: string, signal: AbortSignal) => {
    if (!(await hasCinder(signal))) return []
    const rows = await client.list({ service: 'volume', path: `/volumes/detail${query}`, key: 'volumes' }, signal)
    const tagged = rows
      .map((row) => decodeResponse(VolumeRow, row, 'volume'))
      .filter((row) => tagsOf(row) !== undefined)
    return await Promise.all(tagged.map((row) => complete(row, signal)))
  }

  return volumeOperations({
    isCreateRepeatable: false,
    async catalog(signal) {
      if (!(await hasCinder(signal))) return undefined
      const remaining = remainingIn(await client.call({ service: 'volume', path: '/limits' }, signal), 'volume')
      const quota = {
        volumes: remaining('maxTotalVolumes', 'totalVolumesUsed'),
        sizeGiB: remaining('maxTotalVolumeGigabytes', 'totalGigabytesUsed'),
      }
      return { price: volumePriceOf(settings), quota }
    },
    async create({ tags, sizeGiB, zone = settings.volume_zone ?? settings.availability_zones[0] }, signal) {
      const isShared = zone !== undefined && (await sharedZones(signal)).includes(zone)
      const volume = {
        name: tags.name,
        description: `Muster volume ${tags.label}`,
        size: sizeGiB,
        metadata: { [AGENT_KEY]: tags.agent, [LABEL_KEY]: tags.label },
        volume_type: settings.volume_type,
        availability_zone: isShared ? zone : settings.volume_zone,
      }
      const request = {
        service: 'volume',
        method: 'POST',
        path: '/volumes',
        body: { volume },
        isRepeatable: false,
      } as const
      const response = await client.call(request, signal)
      try {
        return decodeResponse(CreateResponse, response, 'volume').volume.id
      } catch (cause) {
        throw new CloudError('ambiguous', 'The cloud accepted the request but did not return a volume ID', { cause })
      }
    },
    async get(id, signal) {
      const response = await client.call({ service: 'volume', path: pathOf(id), notFound: VOLUME_NOT_FOUND }, signal)
      return response === undefined
        ? undefined
        : complete(decodeResponse(VolumeResponse, response, 'volume').volume, signal)
    },
    find: async (name, signal) =>
      (await list(`?name=${encodeURIComponent(name)}`, signal)).filter(({ tags }) => tags?.name === name),
    list: (signal) => list('', signal),
    async attach({ id }, server, signal) {
      requireAttachable(server, await getServer(server, signal))
      const body = { volumeAttachment: { volumeId: id } }
      await client.call({ service: 'compute', method: 'POST', path: attachmentsPath(server), body }, signal)
    },
    async detach({ id }, server, signal) {
      if ((await getServer(server, signal)) !== undefined) {
        const path = `${attachmentsPath(server)}/${encodeURIComponent(id)}`
        await client.call({ service: 'compute', method: 'DELETE', path }, signal)
        return
      }
      // Nova leaves the attachment behind if it cannot reach Cinder while it deletes the server.
      for (const record of await attachmentRecords(id, signal)) {
        const path = `/attachments/${encodeURIComponent(record.id)}`
        if (record.instance === server) await client.call({ service: 'volume', method: 'DELETE', path }, signal)
      }
    },
    async grow({ id }, sizeGiB, signal) {
      // If the scheduler refuses, the volume returns to its previous status, and only a message says why.
      const isRefused = requestedSizes.get(id) === sizeGiB
      const reason = isRefused ? await lastError(id, signal).catch(() => undefined) : undefined
      const body = { 'os-extend': { new_size: sizeGiB } }
      await client.call({ service: 'volume', method: 'POST', path: `${pathOf(id)}/action`, body }, signal)
      requestedSizes.set(id, sizeGiB)
      if (reason === undefined) return
      throw new CloudError('capacity', `Cinder did not grow volume ${id}: ${sanitizeCloudMessage(reason)}`, {
        hint: 'Its storage backend may be full, or unable to grow an attached volume.',
      })
    },
    async delete({ id }, signal) {
      await client.call({ service: 'volume', method: 'DELETE', path: pathOf(id) }, signal)
    },
  })
}

/** The path of a volume in Cinder's API. */
export function pathOf(id: string): string {
  return `/volumes/${encodeURIComponent(id)}`
}

function attachmentsPath(server: string): string {
  return `/servers/${encodeURIComponent(server)}/os-volume_attachments`
}

function tagsOf({ name, metadata }: Static<typeof VolumeRow>) {
  return volumeTagsOf(name ?? '', metadata?.[AGENT_KEY], metadata?.[LABEL_KEY])
}

/** @param pending - the servers that the volume is reserved for */
function decodeVolume(
  row: Static<typeof VolumeRow>,
  sharedZones: readonly string[],
  pending: readonly string[],
): Volume {
  const { id, status, size, availability_zone: zone } = row
  // The device name that Nova reports is only a guess at what the guest chooses.
  const access = { type: 'device', serial: id.slice(0, SERIAL_CHARS), path: undefined } as const
  const isAttaching = status === 'reserved' || status === 'attaching'
  const state: VolumeAttachment['state'] = isAttaching ? 'attaching' : status === 'detaching' ? status : 'attached'
  const servers = [...new Set([...row.attachments.map(({ server_id }) => server_id ?? ''), ...pending])]
  const createdAt = Date.parse(`${row.created_at}Z`)
  return {
    id,
    tags: tagsOf(row),
    state: STATES[status] ?? (status.startsWith('error') ? 'failed' : 'busy'),
    sizeGiB: size,
    zone: sharedZones.find((shared) => shared === zone),
    isShareable: false,
    attachments: (isAttaching && servers.length === 0 ? [''] : servers).map((instance) => ({
      instance,
      state,
      access,
    })),
    createdAt: Number.isNaN(createdAt) ? undefined : createdAt,
  }
}
