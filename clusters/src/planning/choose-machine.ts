import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { CloudOffer, OfferedFlavor, OfferedImage } from '@muster/protocol/wire/clouds.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters.ts'

/** Flavor and image of a service in one cloud, or why there are none, in words for people. */
export type MachineChoice =
  | { readonly flavor: OfferedFlavor; readonly image: OfferedImage }
  | { readonly refusal: string }

/** Chooses what a service's machines are in one cloud: the cheapest flavor that suffices, without prices the smallest. */
export function chooseMachine(service: ClusterService, cloud: string, offer: CloudOffer): MachineChoice {
  const image = chooseImage(service, cloud, offer)
  if (typeof image === 'string') return { refusal: image }
  const flavor = chooseFlavor(service, cloud, image, offer.flavors)
  return typeof flavor === 'string' ? { refusal: flavor } : { flavor, image }
}

function chooseFlavor(
  { flavor: wish = {} }: ClusterService,
  cloud: string,
  image: OfferedImage,
  flavors: readonly OfferedFlavor[],
): OfferedFlavor | string {
  const name = wish.names?.[cloud]
  if (name !== undefined) {
    return flavors.find((one) => one.name === name || one.id === name) ?? `there is no flavor "${name}"`
  }
  const { cpus = 1, tags = [] } = wish
  const memoryMiB = Math.max(wish.memoryMiB ?? 0, image.minMemoryMiB ?? 0)
  const diskGiB = Math.max(wish.diskGiB ?? 0, image.minDiskGiB ?? 0)
  const tagged = flavors.filter((one) => tags.every((tag) => one.tags.includes(tag)))
  if (tagged.length === 0)
    return tags.length === 0 ? 'it offers no flavors' : `no flavor has the tags ${tags.join(', ')}`
  const isLarge = (one: OfferedFlavor) =>
    one.cpus >= cpus && one.memoryMiB >= memoryMiB && (one.diskGiB ?? Number.POSITIVE_INFINITY) >= diskGiB
  const sufficient = tagged.filter(isLarge)
  const currencies = new Set(sufficient.map(({ price }) => price?.currency))
  // Prices count only where all have one in the same currency: else the order would depend on who is compared with whom.
  const isPriced = currencies.size === 1 && !currencies.has(undefined)
  const [best] = sufficient.toSorted(
    (left, right) => (isPriced ? priceOf(left) - priceOf(right) : 0) || bySize(left, right),
  )
  if (best !== undefined) return best
  const needs = [
    `${cpus} ${cpus === 1 ? 'processor' : 'processors'}`,
    ...(memoryMiB === 0 ? [] : [`${memoryMiB} MiB of memory`]),
    ...(diskGiB === 0 ? [] : [`${diskGiB} GiB of disk`]),
  ]
  return `no flavor has ${needs.join(' and ')}`
}

function priceOf({ price }: OfferedFlavor): number {
  return price?.amount ?? 0
}

function bySize(left: OfferedFlavor, right: OfferedFlavor): number {
  const difference =
    left.cpus - right.cpus || left.memoryMiB - right.memoryMiB || (left.diskGiB ?? 0) - (right.diskGiB ?? 0)
  return difference || compareStrings(left.id, right.id)
}

function chooseImage({ image: wish = {} }: ClusterService, cloud: string, offer: CloudOffer): OfferedImage | string {
  const { images, defaultImage } = offer
  const name = wish.names?.[cloud]
  if (name !== undefined) {
    return images.find((one) => one.name === name || one.id === name) ?? `there is no image "${name}"`
  }
  const { cernvm, tags = [] } = wish
  if (cernvm === undefined && tags.length === 0) {
    const chosen = images.find(({ id }) => id === defaultImage) ?? (images.length === 1 ? images[0] : undefined)
    return chosen ?? 'its owner has chosen no image; name one under image.names'
  }
  const found = images
    .filter((one) => tags.every((tag) => one.tags.includes(tag)))
    .filter((one) => cernvm === undefined || isVersion(cernvmVersionOf(one), cernvm))
    .toSorted((left, right) => compareVersions(cernvmVersionOf(right), cernvmVersionOf(left)))
  const wanted = [...(cernvm === undefined ? [] : [`CernVM ${cernvm}`]), ...tags].join(', ')
  return found[0] ?? `no image fits: ${wanted}`
}

/** CernVM images say their version in a tag `cernvm=4.6` or in their name, such as `CernVM 4.6.1 (x86_64)`. */
function cernvmVersionOf({ name, tags }: OfferedImage): string | undefined {
  const tag = tags.find((one) => one.startsWith('cernvm='))?.slice('cernvm='.length)
  return tag ?? /cernvm[\s_v-]*([0-9]+(?:\.[0-9]+){0,2})/i.exec(name)?.[1]
}

function isVersion(version: string | undefined, wanted: string): boolean {
  return version === wanted || version?.startsWith(`${wanted}.`) === true
}

function compareVersions(left = '', right = ''): number {
  const [one, two] = [left.split('.').map(Number), right.split('.').map(Number)]
  const at = [0, 1, 2].find((index) => (one[index] ?? 0) !== (two[index] ?? 0))
  return at === undefined ? 0 : (one[at] ?? 0) - (two[at] ?? 0)
}
