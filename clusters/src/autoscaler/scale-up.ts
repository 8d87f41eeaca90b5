import { formatCount } from '@muster/protocol/format/count.ts'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { type ScalableService } from '../definition/scalable-services.ts'
import { sumOf } from '../planning/spread-machines.ts'
import { cancelDrains, requestLaunches } from './choose-clouds.ts'
import type { Shortage } from './overflow-clouds.ts'
import {
  type CloudView,
  countAcross,
  isPendingDestination,
  type OverflowCloud,
  type QueueView,
  type ScalingView,
  serviceIn,
} from './scaling-view.ts'

/** Normal interval between scaling decisions. */
const DECISION_INTERVAL_MS = 15_000
/** Shorter interval, used when the batch limit held machines back. It leaves time for a fresh queue report. */
export const SHORT_DECISION_INTERVAL_MS = 5_000
/** Queue data older than this never triggers a scale-up. */
const MAX_QUEUE_AGE_MS = 90_000
/**
 * One decision launches at most this many machines, or as many as the service already has if that is more. This keeps
 * one bad queue report from filling a cloud.
 */
export const MIN_BATCH_LIMIT = 32

/** Fraction of a service's machines that may be migrating at the same time. */
const MIGRATION_FRACTION = 0.1

/** A number of machines to add to (or remove from) one service in one cloud. */
export interface ScalingRequest {
  readonly service: string
  readonly cloud: string
  readonly count: number
}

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
  readonly moves: readonly ScalingRequest[]
  /** Machines that are needed but that no cloud had capacity for. */
  readonly shortages: readonly Shortage[]
  /** Free machine count by cloud name, after these requests. */
  readonly capacities: ReadonlyMap<string, number>
  /** Milliseconds until the next decision. */
  readonly nextMs: number
}

interface Need {
  readonly count: number
  readonly message: string
  /** What keeps the count below the queue's demand. */
  readonly obstacles: readonly string[]
  /** True if the batch limit applied; the rest follow with the next decision. */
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
    moves: results.flatMap(({ moves }) => moves),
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
  const moving = isFresh(queue, now) ? countEvacuable(service, clouds) : 0
  const need = computeNeed(service, clouds, queue, now, moving)
  // Evacuate workers only once no replacement is still needed or provisioning.
  const canLeave = need.count === 0 && countAcross(service, clouds, 'provisioning') === 0
  const resumed = cancelDrains(service, clouds, need.count)
  const started = requestLaunches(service, clouds, capacities, need.count - sumOf(resumed))
  const missing = need.count - sumOf(resumed) - sumOf(started)
  const full = missing > 0 ? obstaclesIn(service, clouds) : []
  const present =
    countAcross(service, clouds, 'live') + countAcross(service, clouds, 'provisioning') + need.count - missing
  const isUrgent = moving > 0 || present < Math.max(1, service.min) || (missing > 0 && queue?.hasParallelJobs === true)
  return {
    requests: [...resumed, ...started],
    moves: canLeave ? requestEvacuations(service, clouds, moving) : [],
    reason: { service: service.name, need: need.message, obstacles: [...full, ...need.obstacles] },
    shortage: { service: service.name, count: missing, isUrgent },
    isLimited: need.isLimited,
  }
}

function computeNeed(
  service: ScalableService,
  clouds: readonly CloudView[],
  queue: QueueView | undefined,
  now: number,
  moving: number,
): Need {
  const { min, max, slots } = service
  const provisioning = countAcross(service, clouds, 'provisioning')
  const present = countAcross(service, clouds, 'live') + provisioning - moving
  const minCount = Math.max(0, min - present)
  const below = minCount === 0 ? '' : `; min is ${min}`
  if (!isFresh(queue, now)) {
    const message = queue === undefined ? 'the queue has not been read yet' : 'the queue is not responding'
    return {
      count: minCount,
      message: `${message}${below}`,
      obstacles: ['stale queue data never triggers a scale-up'],
      isLimited: false,
    }
  }
  const unserved = Math.max(0, queue.waiting - queue.free)
  // Launch at least one machine into an empty cluster: the queue may still report free job slots on machines that were
  // just deleted.
  const first = queue.waiting > 0 && present === 0 ? 1 : 0
  // Replace evicted machines early. Their jobs are still running, and would have to wait for a boot once they are
  // requeued.
  const evicted = countAcross(service, clouds, 'unreplaced')
  const desired = Math.max(minCount, first, Math.ceil(unserved / slots) - provisioning, evicted)
  const { requested = 0 } = queue
  const limit = Math.max(MIN_BATCH_LIMIT, present - requested, evicted)
  const left = Math.max(0, limit - requested)
  const allowed = Math.max(0, max + moving - countAcross(service, clouds, 'allowed'))
  const isLimited = Math.min(desired, allowed) > left
  return {
    count: Math.min(desired, allowed, left),
    message: `${formatDemand(queue, provisioning, isRefusing(service, clouds))}${below}${clouds.map((cloud) => formatEvictions(service, cloud)).join('')}`,
    obstacles: [
      ...(desired > allowed ? [`${service.name} is limited to ${formatCount(max, 'machine')}`] : []),
      ...(desired > allowed ? clouds.flatMap((cloud) => formatLostCloud(service, cloud)) : []),
      ...(isLimited ? [`at most ${limit} machines are launched at a time; more will follow`] : []),
    ],
    isLimited,
  }
}

function formatDemand({ waiting, free }: QueueView, provisioning: number, isRefused: boolean): string {
  const demand = waiting === 0 ? 'no jobs are pending' : `pending jobs need ${formatCount(waiting, 'slot')}`
  const slots = free === 0 ? 'no slot is free' : `${formatCount(free, 'slot')} ${free === 1 ? 'is' : 'are'} free`
  if (provisioning === 0) return `${demand}; ${slots}`
  return `${demand}; ${slots}; ${formatCount(provisioning, 'machine')} ${provisioning === 1 ? 'is' : 'are'} ${isRefused ? 'already requested' : 'starting'}`
}

/**
 * Whether provisioning machines are in a cloud that is rejecting launches. They count for a while but may never be
 * created.
 */
function isRefusing(service: ScalableService, clouds: readonly CloudView[]): boolean {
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
  const left = clouds.filter(({ isLeaving }) => isLeaving === true)
  return Math.min(countAcross(service, left, 'live'), disruptionBudget(service, clouds))
}

/** How many more machines of a service may start migrating now, for any reason. */
export function disruptionBudget(service: ScalableService, clouds: readonly CloudView[]): number {
  const atOnce = Math.max(1, Math.floor(countAcross(service, clouds, 'live') * MIGRATION_FRACTION))
  const inProgress = clouds.reduce((sum, cloud) => {
    const { draining, moving = 0 } = serviceIn(service, cloud)
    return sum + (cloud.isLeaving === true ? draining : moving)
  }, 0)
  return Math.max(0, atOnce - inProgress)
}

function requestEvacuations(
  service: ScalableService,
  clouds: readonly CloudView[],
  count: number,
): readonly ScalingRequest[] {
  const requests: ScalingRequest[] = []
  for (const cloud of clouds.filter(({ isLeaving }) => isLeaving === true)) {
    const taken = Math.min(serviceIn(service, cloud).live, count - sumOf(requests))
    if (taken > 0) requests.push({ service: service.name, cloud: cloud.name, count: taken })
  }
  return requests
}

/** Explains why these clouds cannot take the remaining machines. */
export function obstaclesIn(service: ScalableService, clouds: readonly CloudView[]): readonly string[] {
  const awaited = clouds.find((cloud) => isPendingDestination(service.name, cloud))
  if (awaited === undefined) return clouds.map((cloud) => obstacleIn(service, cloud))
  return [`${awaited.name}: the workers were moved there; waiting for its fixed services to be ready`]
}

function obstacleIn(service: ScalableService, cloud: CloudView): string {
  const { refusal } = serviceIn(service, cloud)
  if (refusal !== undefined) return `${cloud.name}: ${refusal}`
  if (cloud.isLeaving === true) return `${cloud.name}: the workers were moved out of this cloud`
  if (cloud.overflow?.phase.state === 'closed') return whyClosed(cloud.name, cloud.overflow)
  if (!cloud.isReady) return `${cloud.name}: its fixed services are not ready yet`
  return `${cloud.name}: no capacity left`
}

function whyClosed(name: string, { phase, openAfterMs }: OverflowCloud): string {
  if (phase.failures > 0) return phase.why
  return `${name}: opens when the other clouds have been short of two or more machines for ${formatDuration(openAfterMs)}`
}
