import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { toWireCatalog } from '@muster/clouds/cloud/wire-catalog.ts'
import { chooseFlavorAndImage } from '@muster/clusters/planning/choose-flavor-and-image.ts'
import type { ImageSpec } from '@muster/protocol/wire/clusters/clusters.ts'

/** Returns the ID of the image that a plan chooses from the catalog of a cloud named `here`, or its refusal. */
export async function chosenImage(cloud: Cloud, image: ImageSpec): Promise<string> {
  const extras = { defaultImage: undefined, guestImages: [], maxUserDataBytes: 0, hasSpot: false }
  const catalog = toWireCatalog(await cloud.catalog(AbortSignal.timeout(60_000)), extras)
  const choice = chooseFlavorAndImage({ name: 'worker', kind: 'scalable', image }, 'here', catalog)
  return 'refusal' in choice ? choice.refusal : choice.image.id
}
