import { formatCount } from '@muster/protocol/format/count.ts'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { type ScalableService, slotsIn } from '../definition/scalable-services.ts'
import { maxSurge } from '../definition/surge.ts'
import { sumOf } from '../planning/spread-machines.ts'
import { cancelDrains, orderCloudsFor, requestLaunches } from './choose-clouds.ts'
import type { ScalingRequest, Shortage } from './scaling-request.ts'
import {
  type CloudView,
  countAcross,
  isAwaited,
  isPendingDestination,
  isUsable,
  type OverflowCloud,
  type QueueView,
  type ScalingView,
  serviceIn,
} from './scaling-view.ts'

/** Normal interval between scaling decisions. */
const DECISION_INTERVAL_MS = 15_000
/** Shorter interval, used when the batch limit deferred some launches. It leaves time for a fresh queue report. */
export const SHORT_DECISION_INTERVAL_MS = 5_000
/** Queue data older than this never triggers a scale-up. */
const MAX_QUEUE_AGE_MS = 90_000
/**
 * One decision launches at most this many machines, or as many as the service already has if that is more. This keeps
 * one bad queue report from filling a cloud.
 */
export const MIN_BATCH_LIMIT = 32

/** Explains a service's scale-up decision to users. */
export interface ScaleUpReason {
  readonly service: string
  /** The demand behind the decision, with its numbers. */
  readonly need: string
  /** What prevents more machines, most immediate obstacle first; empty if the demand is fully met. */
  readonly obstacles: readonly string[]
}

/** A scale-up decision. */
export interface ScaleUp {
  readonly requests: readonly ScalingRequest[]
  readonly reasons: readonly ScaleUpReason[]
  /**
   * Busy machines to remove now, because the owner is evacuating their cloud or a migration was canceled. They drain
   * first.
   */
  readonly removals: readonly ScalingRequest[]
  /** Machines that are needed but that no cloud had capacity for. */
  readonly shortages: readonly Shortage[]
  /** Free machine count by cloud name, after these requests. */
  readonly capacities: ReadonlyMap<string, number>
  /** Milliseconds until the next decision. */
  readonly nextMs: number
}

interface Demand {
  readonly count: number
  readonly message: string
  /** What keeps the count below the queue's demand. */
  readonly obstacles: readonly string[]
  /** True if the batch limit reduced the count. The remaining machines are requested in the next decision. */
  readonly isLimited: boolean
}

/**
 * Decides how many machines to add, and in which clouds. Provisioning machines count until they have joined or are
 * confirmed gone, so nothing is requested twice. Draining machines are resumed before new ones are launched: they are
 * available immediately and cost nothing extra.
 */
export function decideScaleUp(view: ScalingView): ScaleUp {
  const capacities = new Map(view.clouds.map(({ name, quota }) => [name, quota]))
  const results = view.services.map((service) => scaleUpService(service, view, capacities))
  return {
    requests: results.flatMap(({ requests }) => requests),
    reasons: results.map(({ reason }) => reason),
    removals: results.flatMap(({ removals }) => removals),
    shortages: results.flatMap(({ shortage }) => (shortage.count > 0 ? [shortage] : [])),
    capacities,
    nextMs: results.some(({ isLimited }) => isLimited) ? SHORT_DECISION_INTERVAL_MS : DECISION_INTERVAL_MS,
  }
}

function scaleUpService(
  service: ScalableService,
  { now, clouds, queues }: ScalingView,
  capacities: Map<string, number>,
) {
  const queue = queues.get(service.name)
  const evacuableCount = isFresh(queue, now) ? countEvacuable(service, clouds) : 0
  const demand = computeDemand(service, clouds, queue, now, evacuableCount)
  // Evacuate workers only once no replacement is still needed or provisioning.
  const canEvacuate = demand.count === 0 && countAcross(service, clouds, 'provisioning') === 0
  const resumed = cancelDrains(service, clouds, demand.count)
  const started = requestLaunches(service, clouds, capacities, demand.count - sumOf(resumed))
  const shortfall = demand.count - sumOf(resumed) - sumOf(started)
  const capacityObstacles = shortfall > 0 ? obstaclesIn(service, clouds) : []
  const currentCount =
    countAcross(service, clouds, 'live') + countAcross(service, clouds, 'provisioning') + demand.count - shortfall
  const isUrgent =
    evacuableCount > 0 || currentCount < Math.max(1, service.min) || (shortfall > 0 && queue?.hasParallelJobs === true)
  return {
    requests: [...resumed, ...started],
    removals: canEvacuate ? requestEvacuations(service, clouds, evacuableCount) : [],
    reason: { service: service.name, need: demand.message, obstacles: [...capacityObstacles, ...demand.obstacles] },
    shortage: { service: service.name, count: shortfall, isUrgent },
    isLimited: demand.isLimited,
  }
}

/**
 * The number of machines to launch in addition to those that are starting, where flavors differ between clouds. Launches
 * are planned with the largest flavor, so that there are never too many. Those that went to a cloud with a smaller one
 * leave jobs unserved, which should not have to wait for that boot before more machines follow.
 */
export function countForSmallerFlavors(
  service: ScalableService,
  clouds: readonly CloudView[],
  { requestedSlots, free }: Pick<QueueView, 'requestedSlots' | 'free'>,
): number {
  if (requestedSlots === undefined || clouds.length === 0) return 0
  const starting = clouds.reduce(
    (sum, cloud) => sum + serviceIn(service, cloud).provisioning * slotsIn(service, cloud.name),
    0,
  )
  const largest = Math.max(...clouds.map(({ name }) => slotsIn(service, name)))
  return Math.max(0, Math.ceil((requestedSlots - free - starting) / largest))
}

function computeDemand(
  service: ScalableService,
  clouds: readonly CloudView[],
  queue: QueueView | undefined,
  now: number,
  evacuableCount: number,
): Demand {
  const { min, max, slots } = service
  const provisioning = countAcross(service, clouds, 'provisioning')
  const currentCount = countAcross(service, clouds, 'live') + provisioning - evacuableCount
  const minCount = Math.max(0, min - currentCount)
  const minNote = minCount === 0 ? '' : `; "min" is ${min}`
  if (!isFresh(queue, now)) {
    const message = queue === undefined ? 'the state of the queue is unknown' : 'the queue is not responding'
    return {
      count: minCount,
      message: `${message}${minNote}`,
      obstacles: ['no workers are added until the queue can be read'],
      isLimited: false,
    }
  }
  const unservedSlots = Math.max(0, queue.waiting - queue.free)
  // Launch at least one machine into an empty cluster: the queue may still report free job slots on machines that were
  // just deleted.
  const firstMachineCount = queue.waiting > 0 && currentCount === 0 ? 1 : 0
  // Replace evicted machines while their jobs are still running. Otherwise the jobs would have to wait for a machine to
  // boot after they are requeued.
  const evictedCount = countAcross(service, clouds, 'unreplaced')
  const desired = Math.max(
    minCount,
    firstMachineCount,
    Math.ceil(unservedSlots / slots) - provisioning,
    countForSmallerFlavors(service, clouds, queue),
    evictedCount,
  )
  const { requested = 0 } = queue
  const limit = Math.max(MIN_BATCH_LIMIT, currentCount - requested, evictedCount)
  const batchHeadroom = Math.max(0, limit - requested)
  const allowed = Math.max(0, max + evacuableCount - countAcross(service, clouds, 'allowed'))
  const isLimited = Math.min(desired, allowed) > batchHeadroom
  return {
    count: Math.min(desired, allowed, batchHeadroom),
    message: `${formatDemand(queue, provisioning, isRejectingLaunches(service, clouds))}${minNote}${clouds.map((cloud) => formatEvictions(service, cloud)).join('')}`,
    obstacles: [
      ...(desired > allowed ? [`${service.name} is limited to ${formatCount(max, 'machine')}`] : []),
      ...(desired > allowed ? clouds.flatMap((cloud) => formatLostCloud(service, cloud)) : []),
      ...(isLimited ? [`at most ${limit} machines are launched at a time; more will follow`] : []),
    ],
    isLimited,
  }
}

function formatDemand({ waiting, waitingGpus, free }: QueueView, provisioning: number, isRefused: boolean): string {
  if (waiting === 0) return 'no job is waiting for a worker'
  const gpus = waitingGpus === undefined ? '' : ` and ${formatCount(Math.ceil(waitingGpus), 'GPU')}`
  const demand = `pending jobs need ${formatCount(waiting, 'slot')}${gpus}`
  const slots = free === 0 ? 'no slot is free' : `${formatCount(free, 'slot')} ${free === 1 ? 'is' : 'are'} free`
  if (provisioning === 0) return `${demand}; ${slots}`
  return `${demand}; ${slots}; ${formatCount(provisioning, 'machine')} ${provisioning === 1 ? 'is' : 'are'} ${isRefused ? 'already requested' : 'starting'}`
}

/**
 * Whether any provisioning machines are in a cloud that is rejecting launches. Such machines are counted for a while
 * but may never be created.
 */
function isRejectingLaunches(service: ScalableService, clouds: readonly CloudView[]): boolean {
  return clouds
    .map((cloud) => serviceIn(service, cloud))
    .some(({ provisioning, refusal }) => provisioning > 0 && refusal !== undefined)
}

function formatEvictions(service: ScalableService, cloud: CloudView): string {
  const { unreplaced = 0 } = serviceIn(service, cloud)
  return unreplaced === 0 ? '' : `; ${cloud.name} is reclaiming ${formatCount(unreplaced, 'spot machine')}`
}

function formatLostCloud(service: ScalableService, cloud: CloudView): readonly string[] {
  const { allowed } = serviceIn(service, cloud)
  if (cloud.isLost !== true || allowed === 0) return []
  const machines = formatCount(allowed, 'machine')
  const message = `has been unreachable for a long time and may still have ${machines}; if it is gone for good, remove it from the cluster`
  return [`${cloud.name}: ${message}`]
}

/** Whether the queue data is recent enough to trigger a scale-up. */
export function isFresh(queue: QueueView | undefined, now: number): queue is QueueView {
  return queue !== undefined && now - queue.readAt <= MAX_QUEUE_AGE_MS
}

/** How many machines may be evacuated now, limited by the migration budget. */
function countEvacuable(service: ScalableService, clouds: readonly CloudView[]): number {
  const evacuatingClouds = clouds.filter(({ isLeaving }) => isLeaving === true)
  return Math.min(countAcross(service, evacuatingClouds, 'live'), disruptionBudget(service, clouds))
}

/** How many more machines of a service may start migrating now, for any reason. */
export function disruptionBudget(service: ScalableService, clouds: readonly CloudView[]): number {
  const maxConcurrent = Math.max(1, maxSurge(Math.min(service.max, countAcross(service, clouds, 'live'))))
  const inProgress = clouds.reduce((sum, cloud) => {
    const { draining, moving = 0 } = serviceIn(service, cloud)
    return sum + (cloud.isLeaving === true ? draining : moving)
  }, 0)
  return Math.max(0, maxConcurrent - inProgress)
}

function requestEvacuations(
  service: ScalableService,
  clouds: readonly CloudView[],
  count: number,
): readonly ScalingRequest[] {
  const requests: ScalingRequest[] = []
  for (const cloud of clouds.filter(({ isLeaving }) => isLeaving === true)) {
    const evacuationCount = Math.min(serviceIn(service, cloud).live, count - sumOf(requests))
    if (evacuationCount > 0) requests.push({ service: service.name, cloud: cloud.name, count: evacuationCount })
  }
  return requests
}

/** Explains why these clouds cannot take the remaining machines. */
export function obstaclesIn(service: ScalableService, clouds: readonly CloudView[]): readonly string[] {
  const pendingDestination = clouds.find((cloud) => isPendingDestination(service.name, cloud))
  if (pendingDestination !== undefined)
    return [`${pendingDestination.name}: the workers were moved there; waiting for its fixed services to be ready`]
  const ordered = orderCloudsFor(service, clouds).flat()
  const awaited = ordered.findIndex((cloud) => isAwaited(service.name, cloud))
  // A later cloud that is ready has no obstacle of its own.
  const isWaiting = (cloud: CloudView, index: number) =>
    awaited >= 0 &&
    index > awaited &&
    isUsable(cloud) &&
    cloud.quota > 0 &&
    serviceIn(service, cloud).refusal === undefined
  return ordered.map((cloud, index) =>
    isWaiting(cloud, index) ? `${cloud.name}: only when ${ordered[awaited]?.name} is full` : obstacleIn(service, cloud),
  )
}

function obstacleIn(service: ScalableService, cloud: CloudView): string {
  const { refusal } = serviceIn(service, cloud)
  if (refusal !== undefined) return `${cloud.name}: ${refusal}`
  if (cloud.isLeaving === true) return `${cloud.name}: the workers were moved out of this cloud`
  if (cloud.overflow?.phase.state === 'closed') return formatClosedReason(cloud.name, cloud.overflow)
  if (!cloud.isReady) return `${cloud.name}: its fixed services are not ready yet`
  return `${cloud.name}: no capacity left`
}

function formatClosedReason(name: string, { phase, openAfterMs }: OverflowCloud): string {
  if (phase.failures > 0) return phase.why
  return `${name}: opens when the other clouds have been short of two or more machines for ${formatDuration(openAfterMs)}`
}
