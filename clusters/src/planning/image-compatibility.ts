import {
  type Distribution,
  type MissingSoftware,
  SOFTWARE_TITLES,
  type SoftwareName,
} from '@muster/contexts/distributions/distribution.ts'
import { DISTRIBUTIONS, isDistributionId } from '@muster/contexts/distributions/distributions.ts'
import type { CatalogImage } from '@muster/protocol/wire/clusters/clouds.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import { DEFAULT_DISTRIBUTIONS, defaultImageOf, findStockImage, type ImageCatalog } from './choose-image.ts'
import type { PlanProblem } from './plan-problem.ts'
import type { ServiceSoftware } from './service-software.ts'

/** The image of a service in a cloud in which it runs or may scale up. */
export interface UsedImage {
  readonly service: string
  readonly cloud: string
  readonly image: CatalogImage
}

/** One piece of software on one distribution, and where it runs. */
interface Installation {
  readonly name: SoftwareName
  readonly distribution: Distribution
  /** For example `worker in cern and torino`. */
  readonly location: string
  /** False if the image or the context may bring another build than the distribution's. */
  readonly isCertain: boolean
}

/** Slurm's major releases, oldest first. @see https://slurm.schedmd.com/upgrades.html#compatibility_window */
const SLURM_RELEASES = ['21.08', '22.05', '23.02', '23.11', '24.05', '24.11', '25.05', '25.11']
/** From this release on, a controller accepts the three previous releases instead of two. */
const WIDER_WINDOW_SINCE = '24.11'
/** Software without which a cluster runs no jobs at all. */
const BATCH_SOFTWARE: readonly SoftwareName[] = ['slurm-head', 'slurm-worker', 'condor']

/** Finds software that a planned distribution lacks, and Slurm versions that cannot work together. */
export function findImageProblems(used: readonly UsedImage[], software: ServiceSoftware): readonly PlanProblem[] {
  const installations = installationsOf(used, software)
  const missing = installations.flatMap(({ name, distribution, location, isCertain }): PlanProblem[] => {
    const source = missingSoftware(distribution, name)
    if (source === undefined) return []
    const severity = isCertain && BATCH_SOFTWARE.includes(name) ? 'error' : 'warning'
    return [
      {
        severity,
        message: `${location} would boot ${distribution.title}, where ${SOFTWARE_TITLES[name]} cannot be installed: ${source.reason}`,
        hint: source.hint,
      },
    ]
  })
  const available = (expected: SoftwareName) =>
    installations.filter(({ name, distribution }) => name === expected && !missingSoftware(distribution, name))
  const skews = available('slurm-head').flatMap((head) =>
    available('slurm-worker').flatMap((worker) => slurmSkew(head, worker) ?? []),
  )
  return [...missing, ...skews]
}

/**
 * Orders the distributions for services that name no image, so that a cluster gets one distribution in all clouds: first
 * those that have its software, then those that it uses already, then those that the most clouds offer.
 */
export function preferredDistributions(
  { services }: Pick<ClusterDefinition, 'services'>,
  catalogs: readonly ImageCatalog[],
  running: readonly DeployedMachines[],
  software: ServiceSoftware,
): readonly string[] {
  const needed = [...software.values()].flat().filter(({ hasOwnSource }) => !hasOwnSource)
  const used = [
    running.map(({ resolvedImage }) => resolvedImage?.os),
    services.map(({ image }) => image?.os),
    catalogs.map((catalog) => defaultImageOf(catalog)?.os),
  ]
  const penaltiesOf = (os: string) => [
    Number(isDistributionId(os) && needed.some(({ name }) => missingSoftware(DISTRIBUTIONS[os], name))),
    ...used.map((distributions) => Number(!distributions.includes(os))),
    catalogs.filter(({ images }) => findStockImage(images, os) === undefined).length,
  ]
  return DEFAULT_DISTRIBUTIONS.map((os) => ({ os, penalties: penaltiesOf(os) }))
    .toSorted((left, right) => left.penalties.map((one, at) => one - (right.penalties[at] ?? 0)).find(Boolean) ?? 0)
    .map(({ os }) => os)
}

function missingSoftware({ software }: Distribution, name: SoftwareName): MissingSoftware | undefined {
  const source = software[name]
  return 'reason' in source ? source : undefined
}

function installationsOf(used: readonly UsedImage[], software: ServiceSoftware): readonly Installation[] {
  const groups = Map.groupBy(used, ({ service, image }) => `${service} ${image.os} ${image.isStock}`)
  return [...groups.values()].flatMap((group) => {
    const [{ service = '', image } = {}] = group
    if (image?.os === undefined || !isDistributionId(image.os)) return []
    const distribution = DISTRIBUTIONS[image.os]
    const location = `${service} in ${group.map(({ cloud }) => cloud).join(' and ')}`
    return (software.get(service) ?? []).map(({ name, hasOwnSource }) => {
      return { name, distribution, location, isCertain: image.isStock === true && !hasOwnSource }
    })
  })
}

function slurmSkew(head: Installation, worker: Installation): PlanProblem | undefined {
  const [headVersion, workerVersion] = [head.distribution.slurmVersion, worker.distribution.slurmVersion]
  if (headVersion === workerVersion) return undefined
  const format = ({ location, distribution }: Installation) =>
    `${location} gets Slurm ${distribution.slurmVersion} from ${distribution.title}`
  const versions = `${format(head)}, but ${format(worker)}`
  const hint = `Use one distribution for both, for example "image: { os: ${head.distribution.id} }".`
  const age = SLURM_RELEASES.indexOf(headVersion) - SLURM_RELEASES.indexOf(workerVersion)
  const maxAge = headVersion >= WIDER_WINDOW_SINCE ? 3 : 2
  if (age > 0 && age <= maxAge) {
    return { severity: 'warning', message: `${versions}. Batch jobs work, but srun on the head may fail`, hint }
  }
  const rule = age < 0 ? 'that are newer than itself' : `that are more than ${maxAge} releases older`
  const message = `${versions}. A head rejects workers ${rule}`
  if (head.isCertain && worker.isCertain) return { severity: 'error', message, hint }
  return { severity: 'warning', message, hint: `${hint} Ignore this if your images or contexts bring their own Slurm.` }
}
