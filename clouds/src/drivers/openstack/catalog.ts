import { Type } from 'typebox'
import type { CloudCatalog, Flavor, Image, Quota } from '../../cloud/cloud.ts'
import { identifyImage } from '../../cloud/identify-image.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { gpusOfSpecs } from './flavor-gpus.ts'
import type { OpenstackClient } from './openstack-client.ts'

const FlavorRow = Type.Object({
  id: Type.String(),
  name: Type.String(),
  vcpus: Type.Number(),
  ram: Type.Number(),
  disk: Type.Number(),
  extra_specs: Type.Optional(Type.Record(Type.String(), Type.Unknown())),
})
const nullableText = Type.Optional(Type.Union([Type.String(), Type.Null()]))
const ImageRow = Type.Object({
  id: Type.String(),
  name: nullableText,
  tags: Type.Optional(Type.Array(Type.String())),
  visibility: Type.Optional(Type.String()),
  min_disk: Type.Optional(Type.Number()),
  min_ram: Type.Optional(Type.Number()),
  owner: nullableText,
  created_at: nullableText,
  disk_format: nullableText,
  // Properties, which the image's owner can set to any text.
  os_distro: nullableText,
  os_version: nullableText,
  architecture: nullableText,
  hw_architecture: nullableText,
  /** Nova sets these on the images that it makes from servers. */
  image_type: nullableText,
  instance_uuid: nullableText,
})
const Limits = Type.Object({ limits: Type.Object({ absolute: Type.Record(Type.String(), Type.Number()) }) })

/** Disk formats of installers, kernels and ramdisks. */
const NOT_A_DISK = ['iso', 'aki', 'ari']

/** Fetches the flavors, the images and the project's remaining quota. */
export async function readCatalog(client: OpenstackClient, signal: AbortSignal): Promise<CloudCatalog> {
  const [flavors, images, limits] = await Promise.all([
    client.list({ service: 'compute', path: '/flavors/detail', key: 'flavors' }, signal),
    client.list({ service: 'image', path: '/images?status=active', key: 'images' }, signal),
    client.call({ service: 'compute', path: '/limits' }, signal),
  ])
  const { project } = await client.session(signal)
  return {
    flavors: flavors.map(flavorOf),
    images: images.map((row) => imageOf(row, project.id)),
    quota: quotaOf(limits),
  }
}

function flavorOf(row: unknown): Flavor {
  const { id, name, vcpus, ram, disk, extra_specs } = decodeResponse(FlavorRow, row, 'compute')
  const gpus = gpusOfSpecs(extra_specs)
  // A disk size of 0 means that the image determines it.
  return { id, name, cpus: vcpus, memoryMiB: ram, diskGiB: disk || undefined, gpus, tags: [], price: undefined }
}

/** By Glance's default policy only administrators make images public, but any project can share one. */
function imageOf(row: unknown, projectId: string): Image {
  const { id, name, tags = [], min_disk, min_ram, visibility, ...details } = decodeResponse(ImageRow, row, 'image')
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
    minDiskGiB: min_disk || undefined,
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
