import type { CpuQuota, InfrastructurePlan, PlannedResource } from '@muster/clouds/cloud/infrastructure.ts'
import type { VolumeCatalog } from '@muster/clouds/cloud/volumes.ts'
import { costCeiling, type HourlyCost, highestPrice, hourlyCost } from '@muster/clusters/costs/cost-ceiling.ts'
import { MONTH_HOURS } from '@muster/clusters/costs/format-costs.ts'
import { monthlyPrice } from '@muster/clusters/costs/volume-costs.ts'
import { volumeNameOf } from '@muster/clusters/definition/volumes.ts'
import type { FlavorAndImage, FlavorAndImageResult } from '@muster/clusters/planning/choose-flavor-and-image.ts'
import { formatImage, formatQuota, formatSize } from '@muster/clusters/planning/format-catalog.ts'
import { type CatalogResult, type DeploymentPlan, planDeployment } from '@muster/clusters/planning/plan-deployment.ts'
import { planHome } from '@muster/clusters/planning/plan-home.ts'
import type { PlanProblem } from '@muster/clusters/planning/plan-problem.ts'
import { findServiceSoftware } from '@muster/clusters/planning/service-software.ts'
import { GATEWAY_MINIMUM, type GatewayInspection, STATE_VOLUME_GIB } from '@muster/gateway/gateway-job.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { CatalogFlavor, CloudCatalog, CloudQuota, Price } from '@muster/protocol/wire/clusters/clouds.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { LocalSurvey } from './local-cloud.ts'

/** What was read from one cloud for the plan. */
export interface CloudSurvey {
  readonly cloud: string
  readonly driver: string | undefined
  readonly catalog: CloudCatalog
  /** Undefined for a cloud that is connected already. */
  readonly gateway?: GatewaySurvey | undefined
  /** Set instead of `gateway` for this computer. */
  readonly local?: LocalSurvey & Pick<GatewaySurvey, 'keptVolumes'>
}

/** What was read about a cloud's gateway. */
export interface GatewaySurvey {
  readonly id: string
  readonly hasCoordinator: boolean
  readonly machine: FlavorAndImageResult
  readonly inspection: GatewayInspection
  /** Whether it has an instance, which the remaining quota already accounts for. */
  readonly hasInstance: boolean
  readonly infrastructure: InfrastructurePlan
  /** Undefined if the account has no volume service. */
  readonly volumes: VolumeCatalog | undefined
  /** The names of its clusters' volumes that exist. */
  readonly keptVolumes: readonly string[]
}

/** One line of the plan. */
export interface PlanLine extends Omit<PlannedResource, 'action'> {
  readonly cloud: string
  readonly action: PlannedResource['action'] | GatewayInspection['action']
  /** How many exist after `up`, and at most. `price` is for one, per hour. */
  readonly count: number
  readonly max: number
  /** Set for machines. */
  readonly flavor?: CatalogFlavor
  readonly imageId?: string
  readonly fallbackFlavors?: readonly CatalogFlavor[]
  /** The price with the most expensive of these flavors. */
  readonly maxPrice?: Price | undefined
  /** Whether some of the machines are spot instances. */
  readonly hasSpot?: boolean
  /** Set for machines that boot from a volume. */
  readonly rootVolumeGiB?: number | undefined
  /** Set for a volume. */
  readonly sizeGiB?: number
  /** Set for a cluster's machines. */
  readonly service?: string
  /** Whether it probably costs money, so that a missing price is not zero. */
  readonly isBilled: boolean
}

/** Everything that `muster up` will create, and what it costs. */
export interface UpPlan {
  readonly lines: readonly PlanLine[]
  readonly now: HourlyCost
  /** See `costCeiling`. */
  readonly most: HourlyCost | undefined
  /** What neither cost includes. */
  readonly otherCharges: readonly string[]
  readonly problems: readonly PlanProblem[]
}

/**
 * Plans gateways and cluster together. The machines come from the planner that the deployment uses afterwards.
 *
 * @param isRunning - whether the cluster's machines exist, so that they need no further quota
 */
export function planUp(
  name: string,
  definition: ClusterDefinition,
  surveys: readonly CloudSurvey[],
  isRunning: boolean,
): UpPlan {
  const catalogs = new Map<string, CatalogResult>(
    definition.clouds.flatMap(({ name: key, cloud = key }) => {
      const survey = surveys.find((one) => one.cloud === cloud)
      if (survey === undefined) return []
      return [
        [
          key,
          { catalog: { ...survey.catalog, quota: isRunning && !isNew(survey) ? {} : quotaAfterGateway(survey) } },
        ] as const,
      ]
    }),
  )
  const machines = planDeployment(definition, catalogs, { software: findServiceSoftware(definition, new Map()) })
  const lines = surveys.flatMap((survey): readonly PlanLine[] => {
    const cluster = clusterLines(name, definition, machines, survey, isRunning)
    const { cloud, local } = survey
    if (local === undefined) return [...gatewayLines(survey), ...cluster]
    const processes = local.processes.map((process) => ({ ...process, cloud, count: 1, max: 1 }))
    return [...processes, ...cluster].map((line) => ({ ...line, isBilled: false }))
  })
  return {
    lines,
    now: hourlyCost(lines.filter(({ isBilled }) => isBilled)),
    most: ceilingOf(lines, definition),
    otherCharges: [...new Set(surveys.flatMap(({ gateway }) => gateway?.infrastructure.otherCharges ?? []))],
    problems: [
      ...surveys.flatMap(({ local }) => (local?.emulation ? { ...local.emulation, severity: 'warning' as const } : [])),
      ...surveys.flatMap((survey) => gatewayProblems(survey, lines)),
      ...surveys.flatMap((survey) =>
        (survey.gateway?.infrastructure.cpuQuotas ?? []).flatMap((quota) => cpuQuotaProblems(survey, quota, lines)),
      ),
      ...surveys.flatMap((survey) => rootVolumeProblems(survey, lines)),
      ...machineProblems(
        definition,
        machines,
        catalogs,
        surveys.every(({ local }) => local !== undefined),
      ),
      ...homeProblems(definition, machines, surveys),
    ],
  }
}

function isNew({ gateway }: CloudSurvey): boolean {
  return gateway?.inspection.action === 'create'
}

/** A home that stays in the user's own cloud account needs no warning. */
function homeProblems(definition: ClusterDefinition, { machines }: DeploymentPlan, surveys: readonly CloudSurvey[]) {
  if (definition.clouds.length === 1 && surveys.every(({ gateway, local }) => (gateway ?? local) !== undefined))
    return []
  return planHome(definition, {
    machines,
    running: undefined,
    driverOf: ({ name, cloud = name }) => surveys.find((one) => one.cloud === cloud)?.driver,
  })
}

function gatewayLines({ cloud, gateway }: CloudSurvey): readonly PlanLine[] {
  if (gateway === undefined) return []
  const { id, machine, inspection, infrastructure, volumes, hasCoordinator } = gateway
  const one = { cloud, count: 1, max: 1, isBilled: true }
  return [
    ...infrastructure.resources.map((resource) => ({ ...one, ...resource, isBilled: resource.price !== undefined })),
    {
      ...one,
      action: inspection.action,
      kind: hasCoordinator ? 'gateway and coordinator' : 'gateway',
      name: id,
      ...('refusal' in machine ? {} : machineLine(machine, GATEWAY_MINIMUM.diskGiB, gateway)),
      ...(inspection.reason !== undefined && { detail: inspection.reason }),
    },
    { ...one, ...volumeLine('gateway state', STATE_VOLUME_GIB, inspection.hasVolume, volumes?.price) },
  ]
}

function clusterLines(
  name: string,
  { services, clouds }: ClusterDefinition,
  plan: DeploymentPlan,
  survey: CloudSurvey,
  isRunning: boolean,
): readonly PlanLine[] {
  const { cloud, gateway } = survey
  const isKept = isRunning && !isNew(survey)
  const entry = clouds.find((one) => (one.cloud ?? one.name) === cloud)
  const addressPrice = gateway?.infrastructure.machineAddressPrice
  return services.flatMap((service): PlanLine[] => {
    const {
      count = 0,
      flavor,
      image,
      fallbackFlavors = [],
    } = plan.machines.find((one) => one.service === service.name && one.cloud === entry?.name) ?? {}
    const isWorker = service.kind === 'scalable'
    if (flavor === undefined || image === undefined || (count === 0 && service.kind === 'singleton')) return []
    const max = isWorker
      ? Math.min(service.max ?? Number.POSITIVE_INFINITY, entry?.max ?? Number.POSITIVE_INFINITY)
      : (service.count ?? 1)
    const machines: PlanLine = {
      cloud,
      count,
      max,
      isBilled: true,
      action: isKept ? 'keep' : 'create',
      name: service.name,
      service: service.name,
      kind: formatRange(count, max),
      hasSpot: service.spot !== undefined,
      ...machineLine({ flavor, image, fallbackFlavors }, service.flavor?.diskGiB, gateway, addressPrice),
    }
    return [machines, ...(count === 0 ? [] : volumeLines(name, service, survey, isRunning))]
  })
}

function formatRange(count: number, max: number): string {
  if (max === Number.POSITIVE_INFINITY) return `${count} or more machines`
  return max === count ? formatCount(count, 'machine') : `${count} to ${formatCount(max, 'machine')}`
}

function volumeLines(
  cluster: string,
  { volumes = [] }: ClusterService,
  { cloud, catalog, gateway, local }: CloudSurvey,
  isRunning: boolean,
): readonly PlanLine[] {
  return volumes.map((volume) => {
    const name = volumeNameOf(cluster, volume)
    const exists = (gateway ?? local)?.keptVolumes.includes(name) ?? isRunning
    const price = gateway?.volumes?.price ?? catalog.volumes?.price
    return { cloud, count: 1, max: 1, isBilled: true, ...volumeLine(name, volume.sizeGiB ?? 0, exists, price) }
  })
}

function volumeLine(name: string, sizeGiB: number, exists: boolean, pricePerGiB: Price | undefined) {
  const monthly = monthlyPrice(pricePerGiB, sizeGiB)
  return {
    action: exists ? 'keep' : 'create',
    kind: 'volume',
    name,
    sizeGiB,
    detail: exists ? 'with its data' : `${sizeGiB} GiB`,
    price: monthly && { ...monthly, amount: monthly.amount / MONTH_HOURS },
  } as const
}

/** Describes and prices one machine, with its root disk and its address if they are billed. */
function machineLine(
  { flavor, image, fallbackFlavors }: FlavorAndImage,
  requestedGiB: number | undefined,
  gateway: GatewaySurvey | undefined,
  addressPrice?: Price,
) {
  const { billedRootDiskGiB: defaultGiB, rootVolumeGiB: minGiB } = gateway?.infrastructure ?? {}
  const imageGiB = image.minDiskGiB ?? 0
  const hasRootVolume = minGiB !== undefined && flavor.diskGiB === undefined
  const rootVolumeGiB = hasRootVolume ? Math.max(minGiB, requestedGiB ?? 0, imageGiB) : undefined
  const diskGiB =
    defaultGiB === undefined ? (rootVolumeGiB ?? 0) : Math.max(flavor.diskGiB ?? requestedGiB ?? defaultGiB, imageGiB)
  const extras = (addressPrice?.amount ?? 0) + (diskGiB * (gateway?.volumes?.price?.amount ?? 0)) / MONTH_HOURS
  const withExtras = (price: Price | undefined) => price && { ...price, amount: price.amount + extras }
  const size = formatSize(diskGiB === 0 ? flavor : { ...flavor, diskGiB })
  return {
    flavor,
    imageId: image.id,
    fallbackFlavors,
    rootVolumeGiB,
    detail: `${flavor.name} (${size}), ${formatImage(image)}${addressPrice === undefined ? '' : ', public address'}`,
    price: withExtras(flavor.price),
    maxPrice: withExtras(highestPrice(flavor, fallbackFlavors)),
  }
}

function ceilingOf(lines: readonly PlanLine[], definition: ClusterDefinition): HourlyCost | undefined {
  const keyOf = (cloud: string) => definition.clouds.find((one) => one.cloud === cloud)?.name ?? cloud
  const priced = lines.map((line) => ({ ...line, cloud: keyOf(line.cloud), price: line.maxPrice ?? line.price }))
  const machines = priced.flatMap(({ service, ...line }) => (service === undefined ? [] : [{ ...line, service }]))
  return costCeiling(
    definition,
    machines,
    priced.filter(({ service, isBilled }) => service === undefined && isBilled),
  )
}

function quotaAfterGateway({ catalog: { quota }, gateway }: CloudSurvey): CloudQuota {
  if (gateway === undefined || gateway.hasInstance || 'refusal' in gateway.machine) return quota
  const { cpus, memoryMiB } = gateway.machine.flavor
  return {
    ...(quota.instances === undefined ? {} : { instances: quota.instances - 1 }),
    ...(quota.cpus === undefined ? {} : { cpus: quota.cpus - cpus }),
    ...(quota.memoryMiB === undefined ? {} : { memoryMiB: quota.memoryMiB - memoryMiB }),
  }
}

const MORE_QUOTA =
  "Delete what you no longer need, choose smaller sizes, or request more quota from the cloud's operators."
const MORE_LOCAL_QUOTA = 'Choose smaller sizes, or give the machines more with --set cpus=N and --set memory_gib=N.'

function gatewayProblems(survey: CloudSurvey, lines: readonly PlanLine[]): readonly PlanProblem[] {
  const { cloud, catalog, gateway } = survey
  if (gateway === undefined) return []
  const { machine, infrastructure, volumes } = gateway
  const problems = [...infrastructure.problems]
  if ('refusal' in machine) {
    problems.push({
      message: `The gateway cannot start: ${machine.refusal}`,
      hint: 'Choose with --image and --gateway-flavor.',
    })
  } else if (Object.values(quotaAfterGateway(survey)).some((left) => left < 0)) {
    const message = `The gateway needs 1 machine with ${formatSize(machine.flavor)}, but the remaining quota is ${formatQuota(catalog.quota)}`
    problems.push({ message, hint: MORE_QUOTA })
  }
  const added = lines.filter((line) => line.cloud === cloud && line.sizeGiB !== undefined && line.action === 'create')
  const sizeGiB = added.reduce((sum, line) => sum + (line.sizeGiB ?? 0), 0)
  const { volumes: count = Number.POSITIVE_INFINITY, sizeGiB: leftGiB = Number.POSITIVE_INFINITY } =
    volumes?.quota ?? {}
  if (volumes === undefined) {
    const hint =
      'Ask the cloud\'s operators for block storage, or run an agent yourself: see "muster cloud add --help".'
    problems.push({ message: 'This account has no volume service, which the gateway needs for its state', hint })
  } else if (added.length > count || sizeGiB > leftGiB) {
    const left = added.length > count ? formatCount(count, 'volume') : `${leftGiB} GiB`
    const message = `${formatCount(added.length, 'volume')} with ${sizeGiB} GiB must be created, but the remaining quota is ${left}`
    problems.push({ message, hint: `${MORE_QUOTA} --home-size sets the size of /home.` })
  }
  return problems.map(({ message, hint }) => ({ severity: 'error', message: `${cloud}: ${message}`, hint }))
}

/** The volume quota must also hold the root volume of one machine of each service, and should hold all. */
function rootVolumeProblems({ cloud, gateway }: CloudSurvey, lines: readonly PlanLine[]): readonly PlanProblem[] {
  const isNew = (line: PlanLine) => line.action === 'create' && !(line.name === gateway?.id && gateway.hasInstance)
  const added = lines.filter((line) => line.cloud === cloud && isNew(line) && (line.rootVolumeGiB ?? line.sizeGiB))
  if (added.every(({ rootVolumeGiB }) => rootVolumeGiB === undefined)) return []
  const check = (unit: string, left: number | undefined, each: (line: PlanLine) => number): readonly PlanProblem[] => {
    const least = added.reduce((sum, line) => sum + each(line) * countForOneJob(line), 0)
    const most = added.reduce((sum, line) => sum + each(line) * line.max, 0)
    if (left === undefined || most <= left) return []
    const message = `${cloud}: Machines boot from volumes, and the remaining quota is ${left} ${unit}. This plan needs ${least} to run a job, and ${most} with all workers`
    return [
      {
        severity: least > left ? 'error' : 'warning',
        message,
        hint: `${MORE_QUOTA} A flavor with a disk needs no volume.`,
      },
    ]
  }
  const { volumes, sizeGiB } = gateway?.volumes?.quota ?? {}
  return [
    ...check('volumes', volumes, () => 1),
    ...check('GiB', sizeGiB, (line) => line.rootVolumeGiB ?? line.sizeGiB ?? 0),
  ]
}

function countForOneJob({ count, max }: PlanLine): number {
  return Math.max(count, Math.min(1, max))
}

/** A quota must have room for one new machine of each service, and should have room for all. */
function cpuQuotaProblems(
  { cloud, gateway }: CloudSurvey,
  { name, flavors, limit, used, hint }: CpuQuota,
  lines: readonly PlanLine[],
): readonly PlanProblem[] {
  const isNew = ({ service, action }: PlanLine) => (service === undefined ? !gateway?.hasInstance : action === 'create')
  const counted = lines.filter(
    (line) => line.cloud === cloud && isNew(line) && line.hasSpot !== true && flavors.test(line.flavor?.id ?? ''),
  )
  const cpusOf = (countOf: (line: PlanLine) => number) =>
    counted.reduce((sum, line) => sum + countOf(line) * (line.flavor?.cpus ?? 0), 0)
  const least = cpusOf(countForOneJob)
  const most = cpusOf(({ max }) => max)
  if (most === 0 || used + most <= limit) return []
  const message = `${cloud}: The quota for ${name} is ${limit} CPUs, of which ${used} are in use. This plan needs ${least} to run a job, and ${most} with all workers`
  return [{ severity: used + least > limit ? 'error' : 'warning', message, hint }]
}

function machineProblems(
  { services }: ClusterDefinition,
  plan: DeploymentPlan,
  catalogs: ReadonlyMap<string, CatalogResult>,
  isLocal: boolean,
): readonly PlanProblem[] {
  const moreQuota = isLocal ? MORE_LOCAL_QUOTA : MORE_QUOTA
  const missing = plan.missing.map(({ service, count }): PlanProblem => {
    const reasons = plan.machines
      .filter((one) => one.service === service)
      .map(({ cloud, flavor, reason }) => {
        const result = catalogs.get(cloud)
        if (flavor === undefined || result === undefined || !('catalog' in result)) return `${cloud}: ${reason}`
        return `each needs ${formatSize(flavor)}, and ${cloud} has a quota of ${formatQuota(result.catalog.quota)} left${isLocal ? '' : ' besides the gateway'}`
      })
    const message = `Cannot start ${formatCount(count, 'machine')} of ${service}: ${reasons.join('; ')}`
    return { severity: 'error', message, hint: moreQuota }
  })
  const workers = plan.machines.flatMap(({ service, cloud, flavor, count, reason }): PlanProblem[] => {
    const { kind, max = 0 } = services.find(({ name }) => name === service) ?? {}
    if (kind !== 'scalable' || missing.length > 0) return []
    const hint = 'Change it with --cpus, --memory, --gpus or --image, or in the definition.'
    if (flavor === undefined)
      return [{ severity: 'warning', message: `${cloud} cannot run ${service}: ${reason}`, hint }]
    const quota = plan.quotas.find((one) => one.cloud === cloud)?.quota ?? {}
    const { instances = max, cpus = Number.POSITIVE_INFINITY, memoryMiB = Number.POSITIVE_INFINITY } = quota
    const capacity = count + Math.floor(Math.min(instances, cpus / flavor.cpus, memoryMiB / flavor.memoryMiB))
    if (capacity >= max) return []
    const message = `The quota of ${cloud} leaves room for ${capacity} of ${max} ${service} machines with ${formatSize(flavor)}: ${formatQuota(quota)} remain`
    const isFatal = capacity === 0 && plan.quotas.length === 1
    return [
      {
        severity: isFatal ? 'error' : 'warning',
        message,
        hint: capacity === 0 ? moreQuota : 'Further jobs wait in the queue.',
      },
    ]
  })
  return [...plan.problems, ...missing, ...workers]
}
