import { parseJson } from '@muster/protocol/encoding/json.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { type Static, Type } from 'typebox'
import { Value } from 'typebox/value'
import type { Image } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { identifyImage } from '../../cloud/identify-image.ts'
import { cachePublishedImages, type PublishedImages } from '../../cloud/published-images.ts'
import type { CloudHttp } from '../../http/cloud-http.ts'
import { decodeResponse } from '../../http/decode-response.ts'

/** The kinds of instances, each of which has images of its own. */
export type InstanceType = 'container' | 'virtual-machine'

/** A stock image that the server downloads at its first use. Its ID is its fingerprint. */
export interface RemoteImage extends Image {
  /** URL of its image server. */
  readonly server: string
  readonly type: InstanceType
}

/** The stock images of the image servers. */
export interface ImageServers {
  /** @param product - `incus` or `lxd`, which read different files */
  list(product: string, signal: AbortSignal): Promise<readonly RemoteImage[]>
  /** Makes the next `list` fetch again. */
  expire(): void
  /** Why servers could not be read in the last `list`. */
  errors(): readonly CloudError[]
}

/** The remotes that the clients come with: `images:`, and for LXD `ubuntu:`. */
export const DEFAULT_IMAGE_SERVERS = {
  incus: ['https://images.linuxcontainers.org'],
  lxd: ['https://images.lxd.canonical.com', 'https://cloud-images.ubuntu.com/releases'],
} as const

/** Timeout for reading one server. A firewall that drops the requests delays the catalog by this much. */
const FETCH_TIMEOUT_MS = 30_000
const MAX_STREAMS = 8

const text = Type.Optional(Type.String())
const Index = Type.Object({ index: Type.Record(Type.String(), Type.Object({ datatype: text, path: Type.String() })) })
const Products = Type.Object({ products: Type.Record(Type.String(), Type.Unknown()) })
const Items = Type.Record(Type.String(), Type.Record(Type.String(), Type.Unknown()))
/** One release, architecture and variant, with its builds. See `shared/simplestreams/products.go` in Incus. */
const Product = Type.Object({
  os: Type.String(),
  release: Type.String(),
  arch: Type.String(),
  variant: text,
  versions: Type.Record(Type.String(), Type.Object({ items: Items })),
})

/** The keys of a build's metadata file that have its fingerprint, in the order in which the server prefers them. */
const FINGERPRINT_KEYS: Readonly<Record<InstanceType, readonly string[]>> = {
  container: ['combined_squashfs_sha256', 'combined_rootxz_sha256'],
  'virtual-machine': ['combined_disk-kvm-img_sha256', 'combined_uefi1-img_sha256', 'combined_disk1-img_sha256'],
}

/**
 * Creates the client for image servers that speak simplestreams.
 *
 * @param urls - undefined for the product's default servers
 * @param http - must not present the client certificate that is meant for the Incus server
 */
export function createImageServers(
  urls: readonly string[] | undefined,
  type: InstanceType,
  http: CloudHttp,
  clock: Clock,
): ImageServers {
  const caches = new Map<string, PublishedImages<RemoteImage>>()
  const fetchImages = async (server: string, product: string, signal: AbortSignal) => {
    const deadline = timeoutSignal(clock, FETCH_TIMEOUT_MS, signal)
    try {
      const products = await readProducts(http, server, deadline.signal)
      return products.flatMap((one) => decodeProduct(one, product, type)).map((image) => ({ ...image, server, type }))
    } catch (cause) {
      signal.throwIfAborted()
      const reason = cause instanceof CloudError ? cause.message : 'it did not respond in time'
      if (!(cause instanceof CloudError || deadline.signal.aborted)) throw cause
      throw new CloudError('unavailable', `Cannot list the images of ${server}: ${reason}`, { cause })
    } finally {
      deadline.cancel()
    }
  }
  return {
    async list(product, signal) {
      const lists = (urls ?? DEFAULT_IMAGE_SERVERS[product === 'lxd' ? 'lxd' : 'incus']).map((server) => {
        const cache = caches.get(server) ?? cachePublishedImages((inner) => fetchImages(server, product, inner), clock)
        caches.set(server, cache)
        return cache.list(signal)
      })
      return (await Promise.all(lists)).flat()
    },
    expire() {
      for (const cache of caches.values()) cache.expire()
    },
    errors: () => [...caches.values()].flatMap((cache) => cache.error() ?? []),
  }
}

async function readProducts(http: CloudHttp, server: string, signal: AbortSignal) {
  const read = async (path: string) => {
    const response = await http({ method: 'GET', url: `${server}/${path}`, signal })
    if (response.status !== 200) throw new CloudError('unavailable', `it returned ${response.status}`)
    return parseJson(response.text)
  }
  const { index } = decodeResponse(Index, await read('streams/v1/index.json'), 'the image server')
  const streams = Object.values(index).filter(({ datatype }) => datatype === 'image-downloads')
  const found: Static<typeof Product>[] = []
  for (const { path } of streams.slice(0, MAX_STREAMS)) {
    const { products } = decodeResponse(Products, await read(path), 'the image server')
    found.push(...Object.values(products).filter((one) => Value.Check(Product, one)))
  }
  return found
}

function decodeProduct(
  { os, release, arch, variant = 'cloud', versions }: Static<typeof Product>,
  product: string,
  type: InstanceType,
): readonly Image[] {
  // Only this variant has cloud-init. Ubuntu's own server has no variants.
  if (variant !== 'cloud') return []
  return Object.entries(versions).flatMap(([serial, { items }]) => {
    const metadata = Object.values(items).find(({ ftype }) => ftype === `${product}.tar.xz`)
    const id = FINGERPRINT_KEYS[type].map((key) => metadata?.[key]).find((value) => typeof value === 'string')
    const name = `${os} ${release} ${arch} (${serial})`
    const createdAt = /^(\d{4})(\d\d)(\d\d)/.exec(serial)?.slice(1).join('-')
    const { stockRank, ...identity } = identifyImage({ name, architecture: arch, createdAt, source: 'provider' })
    if (id === undefined || !/^[0-9a-f]{64}$/.test(id) || stockRank === undefined) return []
    // An image that the owner has put on the server comes first.
    const rank = { stockRank: stockRank + 1 }
    return [
      { id, name, tags: [type], minDiskGiB: undefined, minMemoryMiB: undefined, isPublic: true, ...identity, ...rank },
    ]
  })
}
