import { Type } from 'typebox'
import type { CloudCatalog, Flavor, Image, Quota } from '../../cloud/cloud.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import type { OpenstackClient } from './openstack-client.ts'

const FlavorRow = Type.Object({
  id: Type.String(),
  name: Type.String(),
  vcpus: Type.Number(),
  ram: Type.Number(),
  disk: Type.Number(),
})
const ImageRow = Type.Object({
  id: Type.String(),
  name: Type.Optional(Type.Union([Type.String(), Type.Null()])),
  tags: Type.Optional(Type.Array(Type.String())),
  visibility: Type.Optional(Type.String()),
  min_disk: Type.Optional(Type.Number()),
  min_ram: Type.Optional(Type.Number()),
})
const Limits = Type.Object({ limits: Type.Object({ absolute: Type.Record(Type.String(), Type.Number()) }) })

/** Fetches the flavors, the images and the project's remaining quota. */
export async function readCatalog(client: OpenstackClient, signal: AbortSignal): Promise<CloudCatalog> {
  const [flavors, images, limits] = await Promise.all([
    client.list({ service: 'compute', path: '/flavors/detail', key: 'flavors' }, signal),
    client.list({ service: 'image', path: '/images?status=active', key: 'images' }, signal),
    client.call({ service: 'compute', path: '/limits' }, signal),
  ])
  return { flavors: flavors.map(flavorOf), images: images.map(imageOf), quota: quotaOf(limits) }
}

function flavorOf(row: unknown): Flavor {
  const { id, name, vcpus, ram, disk } = decodeResponse(FlavorRow, row, 'compute')
  // A disk size of 0 means that the image determines it.
  return { id, name, cpus: vcpus, memoryMiB: ram, diskGiB: disk || undefined, tags: [], price: undefined }
}

function imageOf(row: unknown): Image {
  const { id, name, tags = [], min_disk, min_ram, visibility } = decodeResponse(ImageRow, row, 'image')
  return {
    id,
    name: name ?? id,
    tags,
    minDiskGiB: min_disk || undefined,
    minMemoryMiB: min_ram || undefined,
    ...(visibility === 'public' ? { isPublic: true } : {}),
  }
}

/** Returns the remaining quota. A limit of -1 means unlimited. */
export function quotaOf(response: unknown): Quota {
  const { absolute } = decodeResponse(Limits, response, 'compute').limits
  const remaining = (limit: string, used: string) => {
    const max = absolute[limit]
    return max === undefined || max < 0 ? undefined : Math.max(0, max - (absolute[used] ?? 0))
  }
  return {
    instances: remaining('maxTotalInstances', 'totalInstancesUsed'),
    cpus: remaining('maxTotalCores', 'totalCoresUsed'),
    memoryMiB: remaining('maxTotalRAMSize', 'totalRAMUsed'),
  }
}
