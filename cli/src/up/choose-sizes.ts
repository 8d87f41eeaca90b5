import type { ServiceEdits } from '@muster/clusters/definition/edit-definition.ts'
import { findHomeVolume } from '@muster/clusters/definition/volumes.ts'
import { chooseFlavorAndImage, type FlavorAndImageResult } from '@muster/clusters/planning/choose-flavor-and-image.ts'
import { fitFlavor, type NamedCatalog } from '@muster/clusters/planning/fit-flavor.ts'
import type { SmallerSizes } from '@muster/clusters/planning/fit-quota.ts'
import {
  CLUSTER_DISTRIBUTIONS,
  DISTRIBUTION_IDS,
  isClusterDistribution,
} from '@muster/contexts/distributions/distribution.ts'
import { GATEWAY_MINIMUM } from '@muster/gateway/gateway-job.ts'
import type { CloudCatalog } from '@muster/protocol/wire/clusters/clouds.ts'
import type {
  ClusterDefinition,
  ClusterService,
  FlavorSpec,
  ImageSpec,
} from '@muster/protocol/wire/clusters/clusters.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { CliError } from '../cli-error.ts'

/** The flags that change a definition. */
export interface SizeFlags {
  readonly image?: string
  readonly cpus?: number
  /** In MiB. */
  readonly memory?: number
  readonly gpus?: number
  readonly flavor?: string
  readonly headFlavor?: string
  readonly maxWorkers?: number
  readonly spot?: boolean
  /** In GiB. */
  readonly homeSize?: number
  readonly sleepAfter?: string
}

/** Chooses the flavor and image of a gateway. @param flags - `image` is a distribution, or an image's name or ID */
export function chooseGatewayMachine(
  { cloud, catalog }: NamedCatalog,
  flags: { readonly image?: string; readonly gatewayFlavor?: string },
): FlavorAndImageResult {
  const { diskGiB: _diskGiB, ...withoutDisk } = GATEWAY_MINIMUM
  const image = flags.image === undefined ? {} : imageSpecOf(flags.image, cloud)
  const choose = (flavor: FlavorSpec) =>
    chooseFlavorAndImage({ name: 'gateway', kind: 'singleton', flavor, image }, cloud, catalog)
  if (flags.gatewayFlavor !== undefined) return choose({ names: { [cloud]: flags.gatewayFlavor } })
  const choice = choose(GATEWAY_MINIMUM)
  return 'refusal' in choice && catalog.flavors.every(({ diskGiB }) => diskGiB === undefined)
    ? choose(withoutDisk)
    : choice
}

/**
 * Turns the flags into changes of a definition's services. A new definition is also fitted to the flavors of its cloud.
 *
 * @param target - the cloud that names of flavors and images refer to
 * @throws {CliError} usage - a flag has no service to apply to
 */
export function chooseServiceEdits(
  definition: ClusterDefinition,
  target: NamedCatalog | { readonly cloud: string; readonly catalog?: undefined },
  flags: SizeFlags,
  isNew: boolean,
): Record<string, ServiceEdits> {
  const home = findHomeVolume(definition)
  const { cpus, memory, gpus, maxWorkers, homeSize } = flags
  const hasWorkerFlags = [cpus, memory, gpus, maxWorkers, flags.flavor].some((value) => value !== undefined)
  if (hasWorkerFlags && definition.services.filter(({ kind }) => kind === 'scalable').length !== 1)
    throw new CliError('usage', 'The options for workers need exactly one scalable service', EDIT_INSTEAD)
  if (homeSize !== undefined && home === undefined)
    throw new CliError('usage', 'This cluster has no home volume for --home-size', EDIT_INSTEAD)
  const { cloud, catalog } = target
  const editsOf = (service: ClusterService): ServiceEdits => {
    const isWorker = service.kind === 'scalable'
    const name = isWorker ? flags.flavor : service.access === 'public' ? flags.headFlavor : undefined
    const requested: FlavorSpec = {
      ...(isWorker ? withoutUndefined({ cpus, memoryMiB: memory, gpus }) : {}),
      ...(name === undefined ? {} : { names: { ...service.flavor?.names, [cloud]: name } }),
    }
    const image = flags.image === undefined ? undefined : imageSpecOf(flags.image, cloud, service.image)
    const changed = { ...service, flavor: { ...service.flavor, ...requested }, ...withoutUndefined({ image }) }
    const isFitted = isNew && catalog !== undefined && name === undefined
    return {
      flavor: { ...requested, ...(isFitted ? fitFlavor(changed, { cloud, catalog }, cpus !== undefined) : {}) },
      image,
      ...(isWorker && { max: maxWorkers, isSpot: flags.spot }),
      volumes: homeSize !== undefined && home?.service === service ? { [home.volume.name]: homeSize } : undefined,
    }
  }
  return Object.fromEntries(definition.services.map((service) => [service.name, editsOf(service)]))
}

/** Formats sizes as options of `muster up`. */
export function formatSizeFlags({ cpus, memory, homeSize }: SmallerSizes): string {
  const flags = withoutUndefined({ '--cpus': cpus, '--memory': memory && `${memory / 1024}G`, '--home-size': homeSize })
  return Object.entries(flags).flat().join(' ')
}

/**
 * Replaces the name of another account's image with its ID, which the plan shows and the definition keeps. Anybody can
 * share an image under any name, so this needs a user who reads the plan.
 */
export function pinSharedImage<Flags extends { readonly image?: string; readonly yes?: boolean }>(
  flags: Flags,
  catalog: CloudCatalog | undefined,
): Flags {
  const { images = [] } = catalog ?? {}
  const isId = DISTRIBUTION_IDS.some((id) => id === flags.image)
  const [only, other] = images.filter(({ id, name }) => name === flags.image || id === flags.image)
  const isPinned = only?.isThirdParty === true && other === undefined && !isId && flags.yes !== true
  return isPinned ? { ...flags, image: only.id } : flags
}

const EDIT_INSTEAD = { hint: 'Edit the definition file instead, and run "muster up" again.' }

function imageSpecOf(image: string, cloud: string, before: ImageSpec = {}): ImageSpec {
  if (isClusterDistribution(image)) return { os: image }
  if (DISTRIBUTION_IDS.some((id) => id === image)) {
    throw new CliError('usage', `Clusters are not supported on ${image}`, {
      hint: `Use one of ${CLUSTER_DISTRIBUTIONS.join(', ')}. Jobs can get any other with "muster run --image".`,
    })
  }
  return { ...before, names: { ...before.names, [cloud]: image } }
}
