import { createMutex } from '@muster/runtime/async/mutex.ts'
import { type Static, Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import {
  type CloudVolumes,
  VOLUME_FOLDERS,
  type Volume,
  type VolumeAccess,
  volumeOperations,
  volumeTagsOf,
} from '../../cloud/volumes.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { volumePriceOf } from '../settings/volume-settings.ts'
import { AGENT_KEY, isTrue, ProfileRow, ProjectState, parseBytes, remainingOf } from './decode.ts'
import type { RemoteImage } from './image-servers.ts'
import { type IncusClient, instancePath } from './incus-client.ts'
import type { IncusSettings } from './incus-settings.ts'
import { type Devices, findImage, profilesFor, readProfiles, rootDiskOf } from './instance-request.ts'

const LABEL_KEY = 'user.muster-label'
/**
 * Set on a volume for containers that each have their own range of user IDs. The server gives its files to the range of
 * the next container, so they can share it only with `security.shifted`, which not every host supports.
 */
const ISOLATED_KEY = 'user.muster-isolated'
const SERVER_LABEL = 'the server'
const GIB = 1024 ** 3

const VolumeRow = Type.Object({
  name: Type.String({ minLength: 1 }),
  /** `filesystem`, `block` or `iso`. */
  content_type: Type.String(),
  config: Type.Union([Type.Record(Type.String(), Type.String()), Type.Null()]),
  /** URLs of instances and profiles. */
  used_by: Type.Union([Type.Array(Type.String()), Type.Null()]),
  /** The member of an Incus cluster that stores it, if its pool is local. */
  location: Type.Optional(Type.String()),
  created_at: Type.Optional(Type.String()),
})
const PoolRow = Type.Object({ name: Type.String(), driver: Type.String() })
const ProjectRow = Type.Object({ used_by: Type.Union([Type.Array(Type.String()), Type.Null()]) })

/** A custom volume, with the disk device that attaches it. */
interface IncusVolume extends Volume {
  readonly device: Devices
}

/** The custom volumes of a project. */
export interface CustomVolumes {
  readonly volumes: CloudVolumes
  /** Returns the devices that attach shareable volumes. @throws {CloudError} invalid - one is gone or not shareable */
  sharedDevices(ids: readonly string[], signal: AbortSignal): Promise<Devices>
}

/**
 * Containers get filesystem volumes, and virtual machines block volumes. A volume's ID is `POOL/NAME`. Names are unique
 * per pool, so creates are idempotent.
 *
 * @param remoteImage - returns an image by ID, if an image server has it
 */
export function createCustomVolumes(
  client: IncusClient,
  settings: Pick<
    IncusSettings,
    'project' | 'profiles' | 'guest_profiles' | 'volume_pool' | 'volume_price' | 'currency'
  >,
  remoteImage: (id: string) => RemoteImage | undefined,
): CustomVolumes {
  /** The server merges a change into the devices that it read before, so concurrent changes could undo each other. */
  const mutex = createMutex()
  const setDevices = (instance: string, devices: Devices, signal: AbortSignal) =>
    mutex(() => client.run({ method: 'PATCH', path: instancePath(instance), body: { devices } }, signal))

  /** Reads the volumes of all pools, or of one. A missing volume is then a statement of the server, unlike a 404. */
  const read = async (onlyPool: string | undefined, signal: AbortSignal) => {
    const { environment: { server_clustered: isCluster = false } = {} } = await client.server(signal)
    const found: IncusVolume[] = []
    for (const pool of await listPools(client, settings.project, onlyPool ?? settings.volume_pool, signal)) {
      if (onlyPool !== undefined && pool.name !== onlyPool) continue
      const response = await client.call({ path: poolPath(pool.name), query: { recursion: '1' } }, signal)
      const rows = decodeResponse(Type.Array(VolumeRow), response, SERVER_LABEL)
      // The names of snapshots contain a slash.
      found.push(...rows.filter(({ name }) => !name.includes('/')).map((row) => decodeVolume(row, pool, isCluster)))
    }
    return found
  }
  const get = async (id: string, signal: AbortSignal) =>
    (await read(id.split('/')[0], signal)).find((volume) => volume.id === id)

  return {
    async sharedDevices(ids, signal) {
      let devices: Devices = {}
      for (const id of ids) {
        const volume = await get(id, signal)
        if (volume?.isShareable !== true) throw new CloudError('invalid', `There is no shareable volume ${id}`)
        devices = { ...devices, ...volume.device }
      }
      return devices
    },
    volumes: volumeOperations({
      isCreateRepeatable: true,
      async catalog(signal) {
        const state = await client.call({ path: `/projects/${encodeURIComponent(settings.project)}/state` }, signal)
        const sizeGiB = remainingOf(decodeResponse(ProjectState, state, SERVER_LABEL), 'disk', GIB)
        return { price: volumePriceOf(settings), quota: { volumes: undefined, sizeGiB } }
      },
      async create({ tags, sizeGiB, image, zone, isGuest }, signal) {
        // Check the name first: a full project reports a quota error even if the volume already exists.
        const previous = (await read(undefined, signal)).find(({ id }) => id.endsWith(`/${tags.name}`))
        if (previous?.tags?.agent === tags.agent) return previous.id
        if (previous !== undefined)
          throw new CloudError('conflict', `The volume ${previous.id} belongs to another agent`)
        const profiles = await readProfiles(client, profilesFor(settings, isGuest), signal)
        const pool = settings.volume_pool ?? rootDiskOf(profiles)[1]['pool'] ?? ''
        const isContainer = (await findImage(client, image, remoteImage(image), signal)).type === 'container'
        const isIsolated = isContainer && isTrue(profiles.config['security.idmap.isolated'])
        const body = {
          name: tags.name,
          type: 'custom',
          content_type: isContainer ? 'filesystem' : 'block',
          description: `Muster volume ${tags.label}`,
          config: {
            size: `${sizeGiB}GiB`,
            [AGENT_KEY]: tags.agent,
            [LABEL_KEY]: tags.label,
            ...(isIsolated ? { [ISOLATED_KEY]: 'true' } : {}),
          },
        }
        const query = zone === undefined ? {} : { target: zone }
        await client.run({ method: 'POST', path: poolPath(pool), query, body, isRepeatable: false }, signal)
        return `${pool}/${tags.name}`
      },
      get,
      list: async (signal) => (await read(undefined, signal)).filter(({ tags }) => tags !== undefined),
      attach: ({ device }, instance, signal) => setDevices(instance, device, signal),
      // A PATCH cannot remove a device, but it can replace it with one that does nothing.
      detach: ({ device }, instance, signal) =>
        setDevices(instance, Object.fromEntries(Object.keys(device).map((name) => [name, { type: 'none' }])), signal),
      async grow(volume, sizeGiB, signal) {
        const body = { config: { size: `${sizeGiB}GiB` } }
        await client.run({ method: 'PATCH', ...locate(volume), body }, signal).catch((error: unknown) => {
          if (!(error instanceof CloudError) || !/in use/i.test(error.message)) throw error
          throw new CloudError('unavailable', error.message, {
            hint: 'This storage pool can grow a block volume only while its machine is stopped.',
          })
        })
      },
      delete: (volume, signal) => client.run({ method: 'DELETE', ...locate(volume) }, signal),
    }),
  }
}

/**
 * Lists the storage pools. Some releases, such as Debian 13's Incus, let a certificate for one project read each pool
 * but not list them. The result then has only those that the project uses, and `requested`.
 */
export async function listPools(
  client: IncusClient,
  project: string,
  requested: string | undefined,
  signal: AbortSignal,
): Promise<readonly Static<typeof PoolRow>[]> {
  try {
    const response = await client.call({ path: '/storage-pools', query: { recursion: '1' } }, signal)
    return decodeResponse(Type.Array(PoolRow), response, SERVER_LABEL)
  } catch (error) {
    if (!(error instanceof CloudError) || error.code !== 'denied') throw error
  }
  const pools: Static<typeof PoolRow>[] = []
  for (const name of new Set([requested ?? [], await usedPools(client, project, signal)].flat())) {
    const response = await client.call({ path: `/storage-pools/${encodeURIComponent(name)}` }, signal)
    if (response !== undefined) pools.push(decodeResponse(PoolRow, response, SERVER_LABEL))
  }
  return pools
}

/** The names of the pools in which a project has volumes, or which its profiles refer to. */
async function usedPools(client: IncusClient, project: string, signal: AbortSignal): Promise<readonly string[]> {
  const row = await client.call({ path: `/projects/${encodeURIComponent(project)}` }, signal)
  const profiles = await client.call({ path: '/profiles', query: { recursion: '1' } }, signal)
  const urls = decodeResponse(ProjectRow, row, SERVER_LABEL).used_by ?? []
  const devices = decodeResponse(Type.Array(ProfileRow), profiles, SERVER_LABEL).flatMap(({ devices }) =>
    Object.values(devices),
  )
  return [
    ...urls.flatMap((url) => /^\/1\.0\/storage-pools\/([^/?]+)\//.exec(url)?.[1] ?? []).map(decodeURIComponent),
    ...devices.flatMap(({ pool }) => pool ?? []),
  ]
}

function poolPath(pool: string): string {
  return `/storage-pools/${encodeURIComponent(pool)}/volumes/custom`
}

function locate({ id, zone }: Volume) {
  const [pool = '', name = ''] = id.split('/')
  return { path: `${poolPath(pool)}/${encodeURIComponent(name)}`, query: zone === undefined ? {} : { target: zone } }
}

/** Decodes a custom volume. @param isCluster - whether the server is a member of an Incus cluster */
export function decodeVolume(
  row: Static<typeof VolumeRow>,
  pool: Static<typeof PoolRow>,
  isCluster: boolean,
): IncusVolume {
  const { name, config, location = '' } = row
  const isFolder = row.content_type === 'filesystem'
  const hasOneRange = isTrue(config?.[ISOLATED_KEY]) && !isTrue(config?.['security.shifted'])
  // A guest sees the serial number `incus_DEVICE`, which QEMU cuts at 20 characters. Dashes would be doubled.
  const deviceName = `v${name.replaceAll('-', '').slice(-12)}`
  const path = `${VOLUME_FOLDERS}/${name}`
  const access: VolumeAccess = isFolder
    ? { type: 'folder', path }
    : { type: 'device', serial: deviceName, path: undefined }
  const instances = (row.used_by ?? []).flatMap((url) => /^\/1\.0\/instances\/([^/?]+)(\?|$)/.exec(url)?.[1] ?? [])
  // Older servers do not record the time, or report the year 1.
  const createdAt = Date.parse(row.created_at ?? '')
  return {
    id: `${pool.name}/${name}`,
    tags: volumeTagsOf(name, config?.[AGENT_KEY], config?.[LABEL_KEY]),
    state: 'ready',
    sizeGiB: Math.floor(parseBytes(config?.['size'] ?? '') / GIB),
    zone: isCluster && location !== '' && location !== 'none' ? location : undefined,
    // Of the other drivers' volumes, only one cluster member at a time can mount each.
    isShareable: isFolder && !hasOneRange && (!isCluster || pool.driver === 'cephfs'),
    attachments: instances.map((instance) => ({ instance, state: 'attached', access })),
    createdAt: createdAt > 0 ? createdAt : undefined,
    device: { [deviceName]: { type: 'disk', pool: pool.name, source: name, ...(isFolder ? { path } : {}) } },
  }
}
