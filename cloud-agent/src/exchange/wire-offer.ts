import type { CloudOffer as WireOffer } from '@muster/protocol/wire/clouds.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { CloudOffer, Flavor, Image } from '../cloud/cloud.ts'

/** What an offer depends on besides the cloud. */
export interface OfferFacts {
  /** Id or name, as the owner has written it. */
  readonly defaultImage: string | undefined
  readonly maxUserDataBytes: number
  readonly hasSpot: boolean
}

const MAX_FLAVORS = 2000
const MAX_IMAGES = 5000
const MAX_NAME_CHARS = 255
const MAX_TAGS = 50
const MAX_TAG_CHARS = 60

/** What a cloud offers, for those who plan clusters: what the wire cannot carry is left out or cut. */
export function toWireOffer({ flavors, images, room }: CloudOffer, facts: OfferFacts): WireOffer {
  const { defaultImage: wanted, maxUserDataBytes, hasSpot } = facts
  const chosen = images.find(({ id }) => id === wanted) ?? images.find(({ name }) => name === wanted)
  return {
    flavors: flavors.filter(isNamed).slice(0, MAX_FLAVORS).map(toFlavor),
    images: images.filter(isNamed).slice(0, MAX_IMAGES).map(toImage),
    ...(chosen === undefined ? {} : { defaultImage: chosen.id }),
    room: withoutUndefined(room),
    ...(hasSpot ? { hasSpot } : {}),
    maxUserDataBytes,
  }
}

function isNamed({ id, name }: Pick<Flavor, 'id' | 'name'>): boolean {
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
}: Flavor): WireOffer['flavors'][number] {
  return {
    id,
    name: cut(name),
    cpus,
    memoryMiB,
    tags: toTags(tags),
    ...withoutUndefined({ diskGiB, price, spotPrice }),
  }
}

function toImage({ id, name, tags, minDiskGiB, minMemoryMiB }: Image): WireOffer['images'][number] {
  return { id, name: cut(name), tags: toTags(tags), ...withoutUndefined({ minDiskGiB, minMemoryMiB }) }
}

function cut(name: string): string {
  return name.slice(0, MAX_NAME_CHARS)
}

/** A tag that was cut would be another one. */
function toTags(tags: readonly string[]): string[] {
  return tags.filter((tag) => tag !== '' && tag.length <= MAX_TAG_CHARS).slice(0, MAX_TAGS)
}
