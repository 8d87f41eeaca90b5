import type { ServiceEdits } from '@muster/clusters/definition/edit-definition.ts'
import { chooseFlavorAndImage, type FlavorAndImageResult } from '@muster/clusters/planning/choose-flavor-and-image.ts'
import type { NamedCatalog } from '@muster/clusters/planning/fit-flavor.ts'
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
import { CliError } from '@muster/runtime/workstation/cli-error.ts'

/** The flags that change a definition. */
export interface SizeFlags {
  readonly image?: string
  readonly cpus?: number
  /** In MiB. */
  readonly memory?: number
  readonly maxWorkers?: number
}

/** Chooses the flavor and image of a gateway. @param flags - `image` is a distribution, or an image's name or ID */
export function chooseGatewayMachine(
  { cloud, catalog }: NamedCatalog,
  flags: { readonly image?: string; readonly gatewayFlavor?: string },
  memoryMiB: number = GATEWAY_MINIMUM.memoryMiB,
): FlavorAndImageResult {
  const minimum = { ...GATEWAY_MINIMUM, memoryMiB }
  const { diskGiB: _diskGiB, ...withoutDisk } = minimum
  const image = flags.image === undefined ? {} : imageSpecOf(flags.image, cloud)
  const choose = (flavor: FlavorSpec) =>
    chooseFlavorAndImage({ name: 'gateway', kind: 'singleton', flavor, image }, cloud, catalog)
  if (flags.gatewayFlavor !== undefined) return choose({ names: { [cloud]: flags.gatewayFlavor } })
  const choice = choose(minimum)
  return 'refusal' in choice && catalog.flavors.every(({ diskGiB }) => diskGiB === undefined)
    ? choose(withoutDisk)
    : choice
}

/**
 * Turns the flags into changes of a definition's services.
 *
 * @param cloud - the one that an image's name refers to
 * @throws {CliError} usage - a flag has no service to apply to
 */
export function editsOfFlags(
  { services }: ClusterDefinition,
  cloud: string,
  flags: SizeFlags,
): Record<string, ServiceEdits> {
  const { cpus, memory, maxWorkers } = flags
  if ((cpus ?? memory ?? maxWorkers) !== undefined && services.filter(({ kind }) => kind === 'scalable').length !== 1)
    throw new CliError('usage', 'The options for workers need exactly one scalable service', {
      hint: 'Edit the definition file instead. For a new cluster, --init writes it.',
    })
  const editsOf = ({ kind, image }: ClusterService): ServiceEdits => ({
    image: flags.image === undefined ? undefined : imageSpecOf(flags.image, cloud, image),
    ...(kind === 'scalable' && { flavor: withoutUndefined({ cpus, memoryMiB: memory }), max: maxWorkers }),
  })
  return Object.fromEntries(services.map((service) => [service.name, editsOf(service)]))
}

/** The changes that give a file the sizes of a fitted definition. */
export function editsOfSizes({ services }: ClusterDefinition): Record<string, ServiceEdits> {
  const editsOf = ({ flavor, volumes = [] }: ClusterService): ServiceEdits => ({
    flavor,
    volumes: Object.fromEntries(
      volumes.flatMap(({ name, sizeGiB }) => (sizeGiB === undefined ? [] : [[name, sizeGiB]])),
    ),
  })
  return Object.fromEntries(services.map((service) => [service.name, editsOf(service)]))
}

/** Formats sizes as what the user would type. */
export function formatSizes({ cpus, memory, homeSize }: SmallerSizes): string {
  const flags = withoutUndefined({ '--cpus': cpus, '--memory': memory && `${memory / 1024}G` })
  const home = homeSize === undefined ? '' : `"sizeGiB: ${homeSize}" for the home volume`
  return [Object.entries(flags).flat().join(' '), home].filter((part) => part !== '').join(', and ')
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

function imageSpecOf(image: string, cloud: string, before: ImageSpec = {}): ImageSpec {
  if (isClusterDistribution(image)) return { os: image }
  if (DISTRIBUTION_IDS.some((id) => id === image)) {
    throw new CliError('usage', `Clusters are not supported on ${image}`, {
      hint: `Use one of ${CLUSTER_DISTRIBUTIONS.join(', ')}. Jobs can get any other with "muster run --container".`,
    })
  }
  return { ...before, names: { ...before.names, [cloud]: image } }
}
