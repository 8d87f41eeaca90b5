import type { Price, CloudCatalog as WireCatalog } from '@muster/protocol/wire/clusters/clouds.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { CloudCatalog, Flavor, Image } from '../cloud/cloud.ts'
import { findDefaultImage, guestImageIds, type ImageSettings } from './catalog-check.ts'

/** Catalog fields that come from the settings and the driver's traits. */
export interface CatalogExtras extends ImageSettings {
  /** The spending limit for all users together. */
  readonly moneyPerMonth?: Price | undefined
  readonly maxUserDataBytes: number
  readonly hasSpot: boolean
}

const MAX_FLAVORS = 2000
const MAX_IMAGES = 5000
const MAX_NAME_CHARS = 255
const MAX_TAGS = 50
const MAX_TAG_CHARS = 60

/**
 * Converts the catalog to its wire format for cluster planning. Entries that exceed the wire limits are dropped or
 * truncated.
 */
export function toWireCatalog({ flavors, images, quota }: CloudCatalog, extras: CatalogExtras): WireCatalog {
  const { defaultImage: requested, maxUserDataBytes, hasSpot, moneyPerMonth } = extras
  const image = findDefaultImage(images, requested)
  const forGuests = guestImageIds(images, extras)
  return {
    flavors: flavors.filter(hasValidIdAndName).slice(0, MAX_FLAVORS).map(toFlavor),
    images: images
      .filter(hasValidIdAndName)
      .slice(0, MAX_IMAGES)
      .map((one) => ({ ...toImage(one), ...(forGuests.has(one.id) ? {} : { isOwnerOnly: true }) })),
    ...(image === undefined ? {} : { defaultImage: image.id }),
    quota: withoutUndefined(quota),
    ...withoutUndefined({ moneyPerMonth }),
    ...(hasSpot ? { hasSpot } : {}),
    maxUserDataBytes,
  }
}

function hasValidIdAndName({ id, name }: Pick<Flavor, 'id' | 'name'>): boolean {
  return id !== '' && id.length <= MAX_NAME_CHARS && name !== ''
}

function toFlavor({
  id,
  name,
  cpus,
  memoryMiB,
  diskGiB,
  tags,
  price,
  spotPrice,
}: Flavor): WireCatalog['flavors'][number] {
  return {
    id,
    name: truncateName(name),
    cpus,
    memoryMiB,
    tags: toTags(tags),
    ...withoutUndefined({ diskGiB, price, spotPrice }),
  }
}

function toImage({ id, name, tags, minDiskGiB, minMemoryMiB }: Image): WireCatalog['images'][number] {
  return { id, name: truncateName(name), tags: toTags(tags), ...withoutUndefined({ minDiskGiB, minMemoryMiB }) }
}

function truncateName(name: string): string {
  return name.slice(0, MAX_NAME_CHARS)
}

/** Drops overlong tags, because truncating would change their meaning. */
function toTags(tags: readonly string[]): string[] {
  return tags.filter((tag) => tag !== '' && tag.length <= MAX_TAG_CHARS).slice(0, MAX_TAGS)
}
