import type { CloudCatalog, Image } from '../cloud/cloud.ts'
import type { MachineSize } from '../lifecycle/instance-record.ts'

/** The settings that decide which images guests may use. */
export interface ImageSettings {
  /** Image ID or name, as configured. */
  readonly defaultImage: string | undefined
  /** IDs, names, or patterns with `*`. */
  readonly guestImages: readonly string[]
}

/** The flavor and image that a deployment requests for a service. */
export interface Requested {
  readonly flavor: string
  readonly image: string
  readonly isGuest: boolean
}

/** Why nothing launches between the start of the agent and its first successful catalog poll. */
export const CATALOG_PENDING = "the agent has not loaded the cloud's flavors and images yet"

/** The configured default image, if the catalog has it. */
export function findDefaultImage(images: readonly Image[], requested: string | undefined): Image | undefined {
  return images.find(({ id }) => id === requested) ?? images.find(({ name }) => name === requested)
}

/**
 * The IDs of the images that guests may use: public ones, those in `guest_images`, and the default image, which is the
 * only image if there is just one. Any other may be a snapshot with the owner's data.
 */
export function guestImageIds(
  images: readonly Image[],
  { defaultImage, guestImages }: ImageSettings,
): ReadonlySet<string> {
  const patterns = guestImages.map((pattern) => new RegExp(`^${pattern.split('*').map(RegExp.escape).join('.*')}$`))
  const fallback =
    images.length === 1 && defaultImage === undefined ? images[0] : findDefaultImage(images, defaultImage)
  const isListed = ({ id, name }: Image) => patterns.some((pattern) => pattern.test(id) || pattern.test(name))
  return new Set(
    images.filter((image) => image.isPublic === true || image === fallback || isListed(image)).map(({ id }) => id),
  )
}

/**
 * Creates the check that every launch must pass, whoever requested it. Clients only choose from the catalog, but the
 * agent cannot rely on that.
 *
 * @param latest - returns the catalog that this run of the agent has fetched. One stored by an earlier run does not
 * count, because the owner may have restarted the agent in order to withdraw a flavor
 * @returns a function that explains why a request is refused, or returns undefined if it is allowed. If it is given a
 * record's size, that must be the size of the requested flavor, because limits are checked against the record
 */
export function createCatalogCheck(
  latest: () => CloudCatalog | undefined,
  settings: ImageSettings,
): (requested: Requested, size?: MachineSize) => string | undefined {
  let index: ReturnType<typeof indexCatalog> | undefined
  return ({ flavor, image, isGuest }, size) => {
    const catalog = latest()
    if (catalog === undefined) return CATALOG_PENDING
    if (index?.catalog !== catalog) index = indexCatalog(catalog, settings)
    const listed = index.flavors.get(flavor)
    if (listed === undefined) return `this cloud does not offer the flavor ${flavor}`
    // The message is the same for a private image and a missing one, so that guests cannot probe for snapshots.
    if (!(isGuest ? index.guestImages : index.images).has(image)) return `this cloud does not offer the image ${image}`
    if (size === undefined) return undefined
    const isSame =
      size.flavor === flavor &&
      size.cpus === listed.cpus &&
      size.memoryMiB === listed.memoryMiB &&
      size.price?.amount === listed.price?.amount &&
      size.price?.currency === listed.price?.currency
    return isSame ? undefined : 'its flavor has changed since it was requested'
  }
}

function indexCatalog(catalog: CloudCatalog, settings: ImageSettings) {
  return {
    catalog,
    flavors: new Map(catalog.flavors.toReversed().map((flavor) => [flavor.id, flavor])),
    images: new Set(catalog.images.map(({ id }) => id)),
    guestImages: guestImageIds(catalog.images, settings),
  }
}
