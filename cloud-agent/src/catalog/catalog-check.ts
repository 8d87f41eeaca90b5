import { type ImageSettings, type RankedImages, rankImages } from '@muster/clouds/cloud/catalog-images.ts'
import type { CloudCatalog, Flavor } from '@muster/clouds/cloud/cloud.ts'
import { findSuccessorImage } from '@muster/clusters/planning/choose-image.ts'
import type { CatalogImage } from '@muster/protocol/wire/clusters/clouds.ts'
import type { ImageSpec } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import type { MachineSize } from '../lifecycle/instance-record.ts'

/** The flavor and image that a deployment requests for a service. */
export interface Requested
  extends Pick<DeployedMachines, 'cloud' | 'flavor' | 'fallbackFlavors' | 'image' | 'resolvedImage'> {
  /** The service's `image` in the definition. */
  readonly spec: ImageSpec | undefined
  /** The service's minimum root disk. */
  readonly diskGiB?: number | undefined
  readonly isGuest: boolean
}

/** The image that a launch boots from and the size of its root disk if the flavor has none, or why the launch is refused. */
export type CatalogDecision =
  | { readonly image: CatalogImage; readonly diskGiB?: number | undefined; readonly refusal?: undefined }
  | { readonly refusal: string }

/** Why nothing launches between the start of the agent and its first successful catalog poll. */
export const CATALOG_PENDING = "the agent has not loaded the cloud's flavors and images yet"

/** The largest root disk that a guest may request. Root disks cost the owner money, and count against no allowance. */
const MAX_GUEST_DISK_GIB = 50

/**
 * Creates the check that every launch must pass, whoever requested it. Clients only choose from the catalog, but the
 * agent cannot rely on that.
 *
 * @param latest - returns the catalog that this run of the agent has fetched. One stored by an earlier run does not
 * count, because the owner may have restarted the agent in order to withdraw a flavor
 * @returns a function that decides on a request. If the pinned image was withdrawn, it chooses the successor. If it is
 * given a record's size, that must be the size of a requested flavor, because limits are checked against the record
 */
export function createCatalogCheck(
  latest: () => CloudCatalog | undefined,
  settings: ImageSettings,
): (requested: Requested, size?: MachineSize) => CatalogDecision {
  let index: ReturnType<typeof indexCatalog> | undefined
  return (requested, size) => {
    const { fallbackFlavors = [], image: pinned, isGuest } = requested
    const flavor = fallbackFlavors.find((id) => id === size?.flavor) ?? requested.flavor
    const catalog = latest()
    if (catalog === undefined) return { refusal: CATALOG_PENDING }
    if (index?.catalog !== catalog) index = indexCatalog(catalog, settings)
    const listed = index.flavors.get(flavor)
    if (listed === undefined) return { refusal: `this cloud does not offer the flavor ${flavor}` }
    const image = findImage(requested, isGuest ? index.forGuests : index.forOwner)
    // The outcome is the same for a private image and a missing one, so that guests cannot probe for snapshots.
    if (image === undefined) return { refusal: `this cloud does not offer the image ${pinned}` }
    const diskGiB = listed.diskGiB === undefined ? requested.diskGiB : undefined
    if (isGuest && (diskGiB ?? 0) > MAX_GUEST_DISK_GIB)
      return { refusal: `a guest's root disk is limited to ${MAX_GUEST_DISK_GIB} GiB; lower "diskGiB" or use a volume` }
    const isCurrent = size === undefined || isSizeOf(listed, size)
    return isCurrent ? { image, diskGiB } : { refusal: 'its flavor has changed since it was requested' }
  }
}

function findImage(
  { cloud, image, resolvedImage, spec = {} }: Requested,
  visible: ReturnType<typeof indexCatalog>['forOwner'],
) {
  return visible.byId.get(image) ?? (resolvedImage && findSuccessorImage(spec, cloud, visible, resolvedImage))
}

function isSizeOf({ id, cpus, memoryMiB, price }: Flavor, size: MachineSize): boolean {
  return (
    size.flavor === id &&
    size.cpus === cpus &&
    size.memoryMiB === memoryMiB &&
    size.price?.amount === price?.amount &&
    size.price?.currency === price?.currency
  )
}

function indexCatalog(catalog: CloudCatalog, settings: ImageSettings) {
  const ranked = rankImages(catalog.images, settings)
  const indexed = (images: RankedImages['images']) => ({
    ...ranked,
    images,
    byId: new Map(images.map((image) => [image.id, image])),
  })
  return {
    catalog,
    flavors: new Map(catalog.flavors.toReversed().map((flavor) => [flavor.id, flavor])),
    forOwner: indexed(ranked.images),
    forGuests: indexed(ranked.images.filter(({ isOwnerOnly }) => isOwnerOnly !== true)),
  }
}
