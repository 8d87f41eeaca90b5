import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { CatalogFlavor, CatalogImage, CloudCatalog } from '@muster/protocol/wire/clusters/clouds.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'

/** The flavor and image of a service in one cloud, or a user-facing reason why none match. */
export type FlavorAndImageResult =
  | { readonly flavor: CatalogFlavor; readonly image: CatalogImage }
  | { readonly refusal: string }

/**
 * Chooses the image and flavor for a service in one cloud: the cheapest flavor that is large enough, or the smallest if
 * prices are unknown.
 */
export function chooseFlavorAndImage(
  service: ClusterService,
  cloud: string,
  catalog: CloudCatalog,
): FlavorAndImageResult {
  const image = chooseImage(service, cloud, catalog)
  if (typeof image === 'string') return { refusal: image }
  const flavor = chooseFlavor(service, cloud, image, catalog.flavors)
  return typeof flavor === 'string' ? { refusal: flavor } : { flavor, image }
}

function chooseFlavor(
  { flavor: spec = {} }: ClusterService,
  cloud: string,
  image: CatalogImage,
  flavors: readonly CatalogFlavor[],
): CatalogFlavor | string {
  const name = spec.names?.[cloud]
  if (name !== undefined) {
    return flavors.find((flavor) => flavor.name === name || flavor.id === name) ?? `there is no flavor "${name}"`
  }
  const { cpus = 1, tags = [] } = spec
  const memoryMiB = Math.max(spec.memoryMiB ?? 0, image.minMemoryMiB ?? 0)
  const diskGiB = Math.max(spec.diskGiB ?? 0, image.minDiskGiB ?? 0)
  const taggedFlavors = flavors.filter((flavor) => tags.every((tag) => flavor.tags.includes(tag)))
  if (taggedFlavors.length === 0)
    return tags.length === 0 ? 'its catalog has no flavors' : `no flavor has the tags ${tags.join(', ')}`
  const isLargeEnough = (flavor: CatalogFlavor) =>
    flavor.cpus >= cpus && flavor.memoryMiB >= memoryMiB && (flavor.diskGiB ?? Number.POSITIVE_INFINITY) >= diskGiB
  const largeEnoughFlavors = taggedFlavors.filter(isLargeEnough)
  const currencies = new Set(largeEnoughFlavors.map(({ price }) => price?.currency))
  // Sort by price only if all candidates are priced in the same currency. Otherwise the comparison would not be
  // transitive.
  const isPriced = currencies.size === 1 && !currencies.has(undefined)
  const [best] = largeEnoughFlavors.toSorted(
    (left, right) => (isPriced ? priceOf(left) - priceOf(right) : 0) || bySize(left, right),
  )
  if (best !== undefined) return best
  const needs = [
    `${cpus} ${cpus === 1 ? 'CPU' : 'CPUs'}`,
    ...(memoryMiB === 0 ? [] : [`${memoryMiB} MiB of memory`]),
    ...(diskGiB === 0 ? [] : [`${diskGiB} GiB of disk`]),
  ]
  return `no flavor has ${needs.join(' and ')}`
}

function priceOf({ price }: CatalogFlavor): number {
  return price?.amount ?? 0
}

function bySize(left: CatalogFlavor, right: CatalogFlavor): number {
  const difference =
    left.cpus - right.cpus || left.memoryMiB - right.memoryMiB || (left.diskGiB ?? 0) - (right.diskGiB ?? 0)
  return difference || compareStrings(left.id, right.id)
}

function chooseImage(
  { image: spec = {} }: ClusterService,
  cloud: string,
  catalog: CloudCatalog,
): CatalogImage | string {
  const { images, defaultImage } = catalog
  const name = spec.names?.[cloud]
  if (name !== undefined) {
    return images.find((image) => image.name === name || image.id === name) ?? `there is no image "${name}"`
  }
  const { cernvm, tags = [] } = spec
  if (cernvm === undefined && tags.length === 0) {
    const fallbackImage = images.find(({ id }) => id === defaultImage) ?? (images.length === 1 ? images[0] : undefined)
    return fallbackImage ?? 'it has no default image; set one under "image.names"'
  }
  const matchingImages = images
    .filter((image) => tags.every((tag) => image.tags.includes(tag)))
    .filter((image) => cernvm === undefined || isVersion(cernvmVersionOf(image), cernvm))
    .toSorted((left, right) => compareVersions(cernvmVersionOf(right), cernvmVersionOf(left)))
  const expected = [...(cernvm === undefined ? [] : [`CernVM ${cernvm}`]), ...tags].join(', ')
  return matchingImages[0] ?? `no image matches: ${expected}`
}

/** Reads the CernVM version from an image's `cernvm=4.6` tag or from its name, such as `CernVM 4.6.1 (x86_64)`. */
function cernvmVersionOf({ name, tags }: CatalogImage): string | undefined {
  const tag = tags.find((label) => label.startsWith('cernvm='))?.slice('cernvm='.length)
  return tag ?? /cernvm[\s_v-]*([0-9]+(?:\.[0-9]+){0,2})/i.exec(name)?.[1]
}

function isVersion(version: string | undefined, expected: string): boolean {
  return version === expected || version?.startsWith(`${expected}.`) === true
}

function compareVersions(left = '', right = ''): number {
  const [leftParts, rightParts] = [left.split('.').map(Number), right.split('.').map(Number)]
  const at = [0, 1, 2].find((index) => (leftParts[index] ?? 0) !== (rightParts[index] ?? 0))
  return at === undefined ? 0 : (leftParts[at] ?? 0) - (rightParts[at] ?? 0)
}
