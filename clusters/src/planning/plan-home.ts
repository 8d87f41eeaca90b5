import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import { findHomeVolume } from '../definition/volumes.ts'
import type { PlannedMachines } from './deployment-plan.ts'
import { isCloudEnabled } from './machine-targets.ts'
import type { PlanProblem } from './plan-problem.ts'

/** Inputs of `planHome`. */
export interface HomeInputs {
  readonly machines: readonly Pick<PlannedMachines, 'service' | 'cloud' | 'count' | 'flavor' | 'image'>[]
  /** The name of a cloud's driver, if it is known. */
  driverOf(cloud: ClusterDefinition['clouds'][number]): string | undefined
  /** Whether the cluster runs only in one cloud account of the user's own, which needs no warning. */
  readonly isInOwnAccount?: boolean
  readonly running: { readonly definition: Pick<ClusterDefinition, 'home'> | undefined } | undefined
}

/** The first use of `Intl` takes 20 ms, which a command that plans nothing should not pay. */
const formatList = (names: readonly string[]): string => new Intl.ListFormat('en-US').format(names)

/** Finds what the owner should know about the shared home before deploying. */
export function planHome(definition: ClusterDefinition, inputs: HomeInputs): readonly PlanProblem[] {
  // A cloud without machines may get workers later.
  const used = definition.clouds
    .filter(isCloudEnabled)
    .map(({ name }) => name)
    .filter((name) => inputs.machines.some(({ cloud, flavor }) => cloud === name && flavor !== undefined))
  const shared =
    definition.home === undefined
      ? []
      : [...distanceProblems(definition, used, inputs), ...ownerProblems(inputs.isInOwnAccount === true ? [] : used)]
  return [...shared, ...changeProblems(definition, inputs.running?.definition)]
}

function distanceProblems(
  definition: ClusterDefinition,
  used: readonly string[],
  { machines, driverOf }: HomeInputs,
): PlanProblem[] {
  const { home, services } = definition
  if (used.length < 2) return []
  const server = findHomeVolume(definition)?.service.name
  if (server === undefined) {
    const message =
      home?.share === undefined
        ? `Machines in ${formatList(used)} must all have the same folder mounted on /home`
        : `Machines in ${formatList(used)} must all reach ${home.share}, and some may be far from it`
    return [{ severity: 'warning', message, hint: 'A worker that lacks the home takes no jobs.' }]
  }
  const near = machines.find(({ service, count }) => service === server && count > 0)?.cloud
  const isWorker = (name: string) => services.some((service) => service.name === name && service.kind === 'scalable')
  const far = used.filter(
    (name) =>
      name !== near &&
      machines.some(({ service, cloud, flavor }) => cloud === name && flavor !== undefined && isWorker(service)),
  )
  if (near === undefined || far.length === 0) return []
  const distance: PlanProblem = {
    severity: 'warning',
    message: `Workers in ${formatList(far)} are far from their home in ${near}: each small file costs them about three round trips`,
    hint: 'Keep software and temporary files in /scratch, a container image or CernVM-FS.',
  }
  const incus = definition.clouds.filter((cloud) => driverOf(cloud) === 'incus').map(({ name }) => name)
  const containers = machines.filter(({ cloud, image }) => incus.includes(cloud) && image?.tags.includes('container'))
  const hint =
    'Use virtual machines (the setting image_type=virtual-machine), or "home: { mounted: true }" if both sites mount the same /home.'
  if (containers.some(({ service, cloud }) => service === server && cloud === near)) {
    const message = `${server} is a container in ${near}, so it cannot serve the home to ${formatList(far)} over NFS`
    return [{ severity: 'error', message, hint }]
  }
  const unable = used.filter((name) => containers.some(({ cloud }) => cloud === name))
  if (unable.length === 0) return [distance]
  const message = `The containers in ${formatList(unable)} can mount the home only if they are privileged, and take no jobs otherwise`
  return [distance, { severity: 'warning', message, hint }]
}

function ownerProblems(used: readonly string[]): PlanProblem[] {
  if (used.length === 0) return []
  const owned = used.map((name) => (name === OWN_CLOUD ? 'a paired machine' : name))
  const message = `Whoever owns or operates ${formatList(owned)} could read and change every file in the home`
  return [{ severity: 'warning', message, hint: 'Use only clouds that you trust with this data.' }]
}

function changeProblems(
  { home }: ClusterDefinition,
  deployed: Pick<ClusterDefinition, 'home'> | undefined,
): PlanProblem[] {
  const [before, after] = [deployed?.home, home].map((one) => [one?.volume, one?.share, one?.mounted].join())
  if (deployed === undefined || before === after) return []
  const message = 'The machines get another /home, which interrupts running jobs'
  return [
    { severity: 'warning', message, hint: 'Nothing is deleted, but copy the files that you need before you deploy.' },
  ]
}
