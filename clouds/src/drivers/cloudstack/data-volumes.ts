import { type Static, Type } from 'typebox'
import type { Instance, SettingProblem } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { unknownValues } from '../../cloud/setting-problems.ts'
import {
  type CloudVolumes,
  requireAttachable,
  type Volume,
  type VolumeCatalog,
  type VolumeState,
  volumeOperations,
  volumeTagsOf,
} from '../../cloud/volumes.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { volumePriceOf } from '../settings/volume-settings.ts'
import type { CloudstackClient, Parameters } from './cloudstack-client.ts'
import { isUnknownEntity } from './cloudstack-error.ts'
import type { CloudstackSettings } from './cloudstack-settings.ts'

const GIB = 1024 ** 3
/** On KVM, a volume's serial number is this much of its ID, without dashes. */
const SERIAL_CHARS = 20

const text = Type.Optional(Type.String())
const VolumeRow = Type.Object({
  id: Type.String({ minLength: 1 }),
  name: text,
  state: text,
  /** In bytes. */
  size: Type.Optional(Type.Number()),
  created: text,
  virtualmachineid: text,
  deviceid: Type.Optional(Type.Number()),
})
const DiskOffering = Type.Object({
  id: Type.String(),
  name: Type.String(),
  iscustomized: Type.Optional(Type.Boolean()),
  /** `shared`, or `local` for the disks of one host. */
  storagetype: text,
})
const CreateResponse = Type.Object({ id: Type.String({ minLength: 1 }) })
const VOLUMES = { command: 'listVolumes', key: 'volume', row: VolumeRow }
const DISK_OFFERINGS = { command: 'listDiskOfferings', key: 'diskoffering', row: DiskOffering }

/** Maps `Volume.State`. All others are `busy`. An `Allocated` volume gets its storage when it is first attached. */
const STATES: Readonly<Record<string, VolumeState>> = {
  Allocated: 'ready',
  Creating: 'creating',
  Ready: 'ready',
  Destroying: 'ending',
  Expunging: 'ending',
}
/** A destroyed volume stays in the database until it is expunged. */
const GONE = ['Destroy', 'Expunged']

/** What the volume operations need from the rest of the driver. */
export interface VolumeAccount {
  /** Selects the project, if there is one. */
  readonly scope: Parameters
  zoneId(signal: AbortSignal): Promise<string>
  quota(signal: AbortSignal): Promise<VolumeCatalog['quota']>
  getMachine(id: string, signal: AbortSignal): Promise<Instance | undefined>
}

/** The data volumes of an account or project. */
export interface DataVolumes {
  readonly volumes: CloudVolumes
  checkSettings(signal: AbortSignal): Promise<readonly SettingProblem[]>
}

/**
 * Creates the volume operations. The tags are encoded in the name, the only label that can be set at creation. Names
 * are not unique, so a create is never retried after a lost response. Destroying a machine deletes only the data
 * volumes that the request names.
 */
export function createDataVolumes(
  client: CloudstackClient,
  settings: CloudstackSettings,
  account: VolumeAccount,
): DataVolumes {
  const { scope } = account
  const list = async (parameters: Parameters, signal: AbortSignal) => {
    const rows = await client.list(VOLUMES, { ...scope, ...parameters }, signal)
    return rows.filter(({ state = '' }) => !GONE.includes(state)).map(decodeVolume)
  }
  /** Lists the offerings that let the request choose the size. */
  const listOfferings = async (signal: AbortSignal) => {
    const offerings = await client.list(DISK_OFFERINGS, { zoneid: await account.zoneId(signal) }, signal)
    return offerings.filter(({ iscustomized }) => iscustomized === true)
  }
  const { volume_offering: configured } = settings
  const findOffering = async (signal: AbortSignal) =>
    (await listOfferings(signal)).find(({ id, name, storagetype }) =>
      configured === undefined ? storagetype !== 'local' : id === configured || name === configured,
    )
  /** Resolves when the job has succeeded, or is still running after a minute. */
  const runJob = async (command: string, parameters: Parameters, signal: AbortSignal) => {
    const job = await client.waitForJob(await client.startJob(command, parameters, signal), signal)
    if (job.type === 'failed') throw job.error
  }

  return {
    async checkSettings(signal) {
      if (configured === undefined) return []
      const offerings = await listOfferings(signal)
      const names = offerings.map(({ name }) => name)
      return unknownValues('volume_offering', [configured], [...names, ...offerings.map(({ id }) => id)], names)
    },
    volumes: volumeOperations({
      isCreateRepeatable: false,
      catalog: async (signal) =>
        (await findOffering(signal)) && { price: volumePriceOf(settings), quota: await account.quota(signal) },
      async create({ tags: { name, agent, label }, sizeGiB }, signal) {
        const offering = await findOffering(signal)
        if (offering === undefined) {
          throw new CloudError(
            'invalid',
            `CloudStack has no disk offering ${configured ?? 'on shared storage'} with a custom size`,
            {
              hint: 'Ask the cloud\'s operators for one, and set "volume_offering" to its name.',
            },
          )
        }
        const parameters = {
          ...scope,
          name: [name, agent, label].join(' '),
          zoneid: await account.zoneId(signal),
          diskofferingid: offering.id,
          size: String(sizeGiB),
        }
        const response = await client.call('createVolume', parameters, signal)
        try {
          return decodeResponse(CreateResponse, response, 'CloudStack').id
        } catch (cause) {
          throw new CloudError('ambiguous', 'CloudStack accepted the request but did not return a volume ID', { cause })
        }
      },
      async get(id, signal) {
        const found = await list({ id }, signal).catch((error: unknown) => {
          if (isUnknownEntity(error, 'id')) return []
          throw error
        })
        return found.find((volume) => volume.id === id)
      },
      list: async (signal) => (await list({ keyword: 'muster-vol-' }, signal)).filter(({ tags }) => tags !== undefined),
      async attach({ id }, virtualmachineid, signal) {
        requireAttachable(virtualmachineid, await account.getMachine(virtualmachineid, signal))
        await runJob('attachVolume', { id, virtualmachineid }, signal)
      },
      detach: ({ id }, _machine, signal) => runJob('detachVolume', { id }, signal),
      grow: ({ id }, sizeGiB, signal) => runJob('resizeVolume', { id, size: String(sizeGiB) }, signal),
      async delete({ id }, signal) {
        await client.call('deleteVolume', { id }, signal)
      },
    }),
  }
}

function decodeVolume(row: Static<typeof VolumeRow>): Volume {
  const { id, name = '', state = '', size = 0, virtualmachineid: instance, deviceid } = row
  // Xen passes no serial number, but names the device after its ID.
  const path = deviceid === undefined || deviceid > 25 ? undefined : `/dev/xvd${String.fromCharCode(97 + deviceid)}`
  const access = { type: 'device', serial: id.replaceAll('-', '').slice(0, SERIAL_CHARS), path } as const
  const createdAt = Date.parse(row.created ?? '')
  return {
    id,
    tags: volumeTagsOf(...name.split(' ')),
    state: STATES[state] ?? 'busy',
    sizeGiB: Math.floor(size / GIB),
    // The driver uses only one zone.
    zone: undefined,
    isShareable: false,
    attachments: instance === undefined ? [] : [{ instance, state: 'attached', access }],
    createdAt: Number.isNaN(createdAt) ? undefined : createdAt,
  }
}
