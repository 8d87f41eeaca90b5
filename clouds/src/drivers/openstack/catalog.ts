import { TESTED_DISTRIBUTION } from '@muster/contexts/distributions/distribution.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { type Static, Type } from 'typebox'
import type { CloudCatalog, Image, Quota } from '../../cloud/cloud.ts'
import { gatewayInName, resourceName } from '../../cloud/gateway-names.ts'
import { identifyImage } from '../../cloud/identify-image.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { type FlavorSettings, listFlavors, usableFlavors } from './flavors.ts'
import type { OpenstackClient, Row } from './openstack-client.ts'

const nullableText = Type.Optional(Type.Union([Type.String(), Type.Null()]))
/** An image in Glance. */
export const ImageRow = Type.Object({
  id: Type.String(),
  name: nullableText,
  tags: Type.Optional(Type.Array(Type.String())),
  visibility: Type.Optional(Type.String()),
  min_disk: Type.Optional(Type.Number()),
  min_ram: Type.Optional(Type.Number()),
  /** Bytes of the disk once it is unpacked. */
  virtual_size: Type.Optional(Type.Union([Type.Number(), Type.Null()])),
  owner: nullableText,
  created_at: nullableText,
  disk_format: nullableText,
  status: nullableText,
  os_hash_algo: nullableText,
  os_hash_value: nullableText,
  /** Glance sets the first while it imports the image, and the second to the stores in which that has failed. */
  os_glance_import_task: nullableText,
  os_glance_failed_import: nullableText,
  // Properties, which the image's owner can set to any text.
  os_distro: nullableText,
  os_version: nullableText,
  architecture: nullableText,
  hw_architecture: nullableText,
  /** Nova sets these on the images that it makes from servers. */
  image_type: nullableText,
  instance_uuid: nullableText,
  /** The format and the checksum of the file that `muster up` has imported. */
  muster_format: nullableText,
  muster_sha512: nullableText,
})
export type ImageRow = Static<typeof ImageRow>
const Limits = Type.Object({ limits: Type.Object({ absolute: Type.Record(Type.String(), Type.Number()) }) })

/** Disk formats of installers, kernels and ramdisks. */
const NOT_A_DISK = ['iso', 'aki', 'ari']

/** How long a list of images is used while no image is added or changed. Withdrawals and new shares show after this. */
const IMAGES_MAX_AGE_MS = 15 * 60_000
const ACTIVE_IMAGES = '/images?status=active'
/** By default, Glance omits community images, and shared ones that the project has not accepted. */
const ALL_IMAGES = `${ACTIVE_IMAGES}&visibility=all&member_status=all`

/** Creates a cached list of the images that the project can boot. A large cloud has thousands. */
export function createImageList(client: OpenstackClient, clock: Pick<Clock, 'now'>) {
  let path = ALL_IMAGES
  let cached: { readonly rows: readonly Row[]; readonly newest: string; readonly expiresAt: number } | undefined
  const list = async (signal: AbortSignal): Promise<readonly Row[]> => {
    // Releases before 2019 reject `visibility=all`.
    const toleratedStatuses = path === ALL_IMAGES ? [400, 403] : []
    const probe = { service: 'image', path: `${path}&sort=updated_at:desc&limit=1`, toleratedStatuses } as const
    const response = await client.call(probe, signal)
    if (response === undefined) {
      path = ACTIVE_IMAGES
      return await list(signal)
    }
    const newest = JSON.stringify(response)
    if (cached?.newest !== newest || clock.now() >= cached.expiresAt) {
      const rows = await client.list({ service: 'image', path, key: 'images' }, signal)
      cached = { rows, newest, expiresAt: clock.now() + IMAGES_MAX_AGE_MS }
    }
    return cached.rows
  }
  return {
    list,
    expire() {
      cached = undefined
    },
  }
}

/** Fetches the flavors, the images and the project's remaining quota. */
export async function readCatalog(
  client: OpenstackClient,
  imageList: ReturnType<typeof createImageList>,
  settings: FlavorSettings,
  signal: AbortSignal,
): Promise<CloudCatalog> {
  const [flavorRows, images, limits] = await Promise.all([
    listFlavors(client, signal),
    imageList.list(signal),
    client.call({ service: 'compute', path: '/limits' }, signal),
  ])
  const { project, services } = await client.session(signal)
  const flavors = usableFlavors(flavorRows, settings, services.volume !== undefined)
  // Where only some flavors are for another processor, operators label only the images for those.
  const otherCount = flavors.filter(({ architecture = 'x86_64' }) => architecture !== 'x86_64').length
  const assumed = otherCount > 0 && otherCount < flavorRows.length ? { architecture: 'x86_64' as const } : {}
  return {
    flavors: flavors.map((flavor) => (flavor.architecture === undefined ? { ...flavor, ...assumed } : flavor)),
    images: images.map((row) => ({ ...assumed, ...imageOf(decodeResponse(ImageRow, row, 'image'), project.id) })),
    quota: quotaOf(limits),
  }
}

/** Returns the size of the smallest disk that holds an image, or 0 if that is unknown. Nova reports a missing image. */
export async function readMinDiskGiB(client: OpenstackClient, id: string, signal: AbortSignal): Promise<number> {
  const path = `/images/${encodeURIComponent(id)}`
  const response = await client.call({ service: 'image', path, toleratedStatuses: [404] }, signal)
  return response === undefined ? 0 : minDiskGiBOf(decodeResponse(ImageRow, response, 'image'))
}

function minDiskGiBOf({ min_disk = 0, virtual_size }: ImageRow): number {
  return Math.max(min_disk, Math.ceil((virtual_size ?? 0) / 2 ** 30))
}

/** Returns the gateway for which an image was imported. Snapshots inherit its properties, but have other names. */
export function importerOf({ name, owner }: ImageRow, projectId: string): string | undefined {
  const gateway = gatewayInName(name ?? '')
  const isImport = gateway !== undefined && owner === projectId && name === resourceName(gateway, TESTED_DISTRIBUTION)
  return isImport ? gateway : undefined
}

/** Whether an import differs from the published file. That cannot be told if the site converts it, or uses another hash. */
export function isDamagedImport(row: ImageRow): boolean {
  const isComparable =
    row.os_hash_algo === 'sha512' && Boolean(row.os_hash_value) && row.disk_format === row.muster_format
  return isComparable && row.os_hash_value !== row.muster_sha512
}

/** The catalog's entry for an import. It has none of the owner's data, so guests may use it. */
export function importedImage(id: string, gateway: string, minDiskGiB: number): Image {
  return {
    id,
    name: resourceName(gateway, TESTED_DISTRIBUTION),
    tags: [],
    os: TESTED_DISTRIBUTION,
    architecture: 'x86_64',
    stockRank: 0,
    isPublic: true,
    minDiskGiB: minDiskGiB || undefined,
    minMemoryMiB: undefined,
    importedFor: gateway,
  }
}

/** By Glance's default policy only administrators make images public, but any project can share one. */
export function imageOf(row: ImageRow, projectId: string): Image {
  const gateway = importerOf(row, projectId)
  if (gateway !== undefined && !isDamagedImport(row)) return importedImage(row.id, gateway, minDiskGiBOf(row))
  const { id, name, tags = [], min_ram, visibility, ...details } = row
  const source = visibility === 'public' ? 'provider' : details.owner === projectId ? 'uploaded' : 'third-party'
  const isSnapshot =
    details.image_type === 'snapshot' || details.image_type === 'backup' || Boolean(details.instance_uuid)
  const identity = identifyImage({
    name: name ?? '',
    declaredOs: `${details.os_distro ?? ''} ${details.os_version ?? ''}`,
    architecture: details.hw_architecture ?? details.architecture ?? undefined,
    createdAt: details.created_at ?? undefined,
    source,
    // Operators often build their public images as snapshots.
    isSpecial: NOT_A_DISK.includes(details.disk_format ?? '') || (isSnapshot && source !== 'provider'),
  })
  return {
    id,
    name: name ?? id,
    tags,
    minDiskGiB: minDiskGiBOf(row) || undefined,
    minMemoryMiB: min_ram || undefined,
    ...identity,
    ...(visibility === 'public' ? { isPublic: true } : {}),
  }
}

/** Decodes a service's limits into a function that returns what is left of one. A limit of -1 means unlimited. */
export function remainingIn(response: unknown, service: string): (limit: string, used: string) => number | undefined {
  const { absolute } = decodeResponse(Limits, response, service).limits
  return (limit, used) => {
    const max = absolute[limit]
    return max === undefined || max < 0 ? undefined : Math.max(0, max - (absolute[used] ?? 0))
  }
}

/** Returns the remaining quota. */
export function quotaOf(response: unknown): Quota {
  const remaining = remainingIn(response, 'compute')
  return {
    instances: remaining('maxTotalInstances', 'totalInstancesUsed'),
    cpus: remaining('maxTotalCores', 'totalCoresUsed'),
    memoryMiB: remaining('maxTotalRAMSize', 'totalRAMUsed'),
  }
}
