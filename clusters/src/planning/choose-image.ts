import { CLUSTER_DISTRIBUTIONS, isClusterDistribution } from '@muster/contexts/distributions/distribution.ts'
import type { Architecture, CatalogImage, CloudCatalog } from '@muster/protocol/wire/clusters/clouds.ts'
import type { ImageSpec } from '@muster/protocol/wire/clusters/clusters.ts'
import type { ResolvedImage } from '@muster/protocol/wire/clusters/deployments.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { driversIn } from './gpu-drivers.ts'

/** The images of a catalog. */
export type ImageCatalog = Pick<CloudCatalog, 'images' | 'defaultImage'>

/** What determines an image besides the service's `image`. */
export interface ImageConstraints {
  /** The only architecture that the service's flavors can run, if there is just one. */
  readonly architecture?: Architecture | undefined
  /** @default CLUSTER_DISTRIBUTIONS */
  readonly distributions?: readonly string[] | undefined
}

/**
 * Chooses a service's image in one cloud. An image of a third party is only chosen by its ID, because its owner controls
 * its name, tags and properties.
 *
 * @returns the image, or a user-facing reason why none matches
 */
export function chooseImage(
  spec: ImageSpec,
  cloud: string,
  catalog: ImageCatalog,
  { distributions = CLUSTER_DISTRIBUTIONS, ...constraints }: ImageConstraints = {},
): CatalogImage | string {
  const name = spec.names?.[cloud]
  const required = spec.architecture ?? constraints.architecture
  if (name !== undefined) return findNamedImage(catalog.images, name, required ?? 'x86_64')
  const { os, cernvm, tags = [] } = spec
  const images = catalog.images.filter(({ isThirdParty }) => isThirdParty !== true)
  if (cernvm !== undefined || tags.length > 0) return findMatchingImage(images, spec, required)
  const defaultImage = defaultImageOf(catalog)
  const architecture = required ?? mainArchitecture(images)
  if (os !== undefined) {
    const isDefaultSuitable = defaultImage?.os === os && runsOn(defaultImage, architecture)
    const image = findStockImage(images, os, architecture) ?? (isDefaultSuitable ? defaultImage : undefined)
    return image ?? `it has no ${os} image for ${architecture}; ${formatAlternatives(images, architecture)}`
  }
  if (defaultImage === undefined) {
    const [image] = distributions.flatMap((one) => findStockImage(images, one, architecture) ?? [])
    return (
      image ??
      `it has no default image and no stock image of Debian 13 for ${architecture}; add one, or name another under "image.names"`
    )
  }
  if (required === undefined || (defaultImage.architecture ?? required) === required) return defaultImage
  return (
    findStockImage(images, defaultImage.os, required) ??
    `its default image is not for ${required}; ${formatAlternatives(images, required)}`
  )
}

/** Whether a service's `image` selects one image, as opposed to leaving the choice within a distribution to Muster. */
export function isSpecificImage({ names, cernvm, tags = [] }: ImageSpec, cloud: string): boolean {
  return names?.[cloud] !== undefined || cernvm !== undefined || tags.length > 0
}

/** The architecture of some flavors, if the cloud reports the same one for all of them. */
export function commonArchitecture(
  flavors: readonly { readonly architecture?: Architecture | undefined }[],
): Architecture | undefined {
  const architectures = new Set(flavors.map(({ architecture }) => architecture))
  return architectures.size === 1 ? flavors[0]?.architecture : undefined
}

/** The image that the cloud's owner has set as the default, or else the only one. */
export function defaultImageOf({ images, defaultImage }: ImageCatalog): CatalogImage | undefined {
  const trusted = images.filter(({ isThirdParty }) => isThirdParty !== true)
  return images.find(({ id }) => id === defaultImage) ?? (trusted.length === 1 ? trusted[0] : undefined)
}

/** The preferred stock image of a distribution. */
export function findStockImage(
  images: readonly CatalogImage[],
  os: string | undefined,
  architecture: Architecture = mainArchitecture(images),
): CatalogImage | undefined {
  return images.find((image) => image.isStock === true && image.os === os && runsOn(image, architecture))
}

/** Whether `image.os` selects this image, as opposed to another build of the same distribution. */
export function isPreferredStockImage(images: readonly CatalogImage[], image: CatalogImage): boolean {
  return image.isStock === true && findStockImage(images, image.os, image.architecture ?? 'x86_64') === image
}

/** What a deployment records about its image, besides the ID. */
export function toResolvedImage({ name, os, architecture, isStock, createdAt }: CatalogImage): ResolvedImage {
  return { name, ...withoutUndefined({ os, architecture, isStock, createdAt }) }
}

/**
 * Finds the image for new machines after the pinned one was withdrawn. It has the same distribution, architecture and
 * GPU driver, so that the new machines can work with the running ones.
 */
export function findSuccessorImage(
  spec: ImageSpec,
  cloud: string,
  catalog: ImageCatalog,
  { name, os, architecture }: ResolvedImage,
): CatalogImage | undefined {
  const isSpecific = isSpecificImage(spec, cloud)
  const [driver] = isSpecific ? [] : driversIn({ name, tags: [] })
  if (driver !== undefined) {
    const withDriver = catalog.images.filter((one) => driversIn(one).includes(driver))
    return findStockImage(withDriver, os, architecture ?? 'x86_64')
  }
  const image = chooseImage(spec, cloud, catalog, { architecture, distributions: os === undefined ? [] : [os] })
  if (typeof image !== 'string' && image.os === os && runsOn(image, architecture ?? 'x86_64')) return image
  return isSpecific ? undefined : findStockImage(catalog.images, os, architecture ?? 'x86_64')
}

/** Clouds rarely label their x86 images, so an image without an architecture counts as one. */
export function runsOn({ architecture = 'x86_64' }: CatalogImage, expected: Architecture): boolean {
  return architecture === expected
}

/** Most users' programs are built for x86, so ARM is only the default in a cloud that has nothing else. */
function mainArchitecture(images: readonly CatalogImage[]): Architecture {
  const stock = images.filter(({ isStock }) => isStock === true)
  return stock.length > 0 && stock.every(({ architecture }) => architecture === 'arm64') ? 'arm64' : 'x86_64'
}

function formatAlternatives(images: readonly CatalogImage[], architecture: Architecture): string {
  const stock = images.filter((image) => image.isStock === true && runsOn(image, architecture))
  const available = [...new Set(stock.map(({ os }) => os).filter(isClusterDistribution))].toSorted()
  const setOs = available.length === 0 ? '' : `set "image.os" to ${available.join(' or ')}, or `
  return `${setOs}name an image under "image.names"`
}

/** @param preferred - decides between images with the same name */
function findNamedImage(images: readonly CatalogImage[], name: string, preferred: Architecture): CatalogImage | string {
  const named = images.filter((image) => image.name === name)
  const trusted = named.filter(({ isThirdParty }) => isThirdParty !== true)
  const found = images.find(({ id }) => id === name) ?? trusted.find((image) => runsOn(image, preferred)) ?? trusted[0]
  if (found !== undefined) return found
  return named.length === 0
    ? `there is no image "${name}"`
    : `the image "${name}" belongs to another account; if you trust it, use its ID instead of its name: ${named
        .slice(0, 3)
        .map(({ id }) => id)
        .join(' or ')}`
}

function findMatchingImage(
  images: readonly CatalogImage[],
  { os, cernvm, tags = [] }: ImageSpec,
  architecture: Architecture | undefined,
): CatalogImage | string {
  const isX86 = (image: CatalogImage) => Number(runsOn(image, 'x86_64'))
  const [found] = images
    .filter((image) => tags.every((tag) => image.tags.includes(tag)))
    .filter(
      (image) => (os === undefined || image.os === os) && runsOn(image, architecture ?? image.architecture ?? 'x86_64'),
    )
    .filter((image) => cernvm === undefined || isVersion(cernvmVersionOf(image), cernvm))
    .toSorted(
      (left, right) => isX86(right) - isX86(left) || compareVersions(cernvmVersionOf(right), cernvmVersionOf(left)),
    )
  const expected = [os, cernvm && `CernVM ${cernvm}`, ...tags, architecture].filter((part) => part !== undefined)
  return found ?? `no image matches: ${expected.join(', ')}`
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
