import type { CloudPhase, ScaleState } from '@muster/protocol/wire/clusters/scaling.ts'
import type { ScalableService } from '../definition/scalable-services.ts'

/** Pending jobs that are restricted to certain clouds. */
export interface RestrictedJobs {
  readonly clouds: readonly string[]
  /**
   * `waiting` is the number of job slots that these jobs require. `free` is how many of those slots are available in
   * these clouds.
   */
  readonly waiting: number
  readonly free: number
  /** See `AssignedJobs`. */
  readonly requestedSlots?: number
}

/**
 * The demand for one service. All numbers come from the same queue snapshot, so they are consistent with each other.
 */
export interface QueueView {
  /** Job slots that pending jobs require. */
  readonly waiting: number
  /** See `AssignedJobs`. */
  readonly requestedSlots?: number
  /** GPUs that pending jobs require, including the restricted jobs. Absent if they require none. */
  readonly waitingGpus?: number
  /** Free job slots on registered workers. */
  readonly free: number
  /** Epoch milliseconds. */
  readonly readAt: number
  /** Jobs restricted to certain clouds. Their job slots are not included in `waiting` or `free`. */
  readonly restricted?: readonly RestrictedJobs[]
  /** True if some jobs need several machines at once, so one missing machine leaves all the others idle. */
  readonly hasParallelJobs?: boolean
  /** Machines already requested for the restricted jobs in this decision. */
  readonly requested?: number
}

/**
 * Machine counts and status of one service in one cloud. `live` counts the workers that are registered with the queue.
 * The inherited fields come from the agent; see `ScaleState`.
 */
export interface ServiceInCloud
  extends Pick<
    ScaleState,
    'currency' | 'aged' | 'moveRequested' | 'moving' | 'isEvicting' | 'unreplaced' | 'leaving' | 'reserved'
  > {
  readonly live: number
  /**
   * Machines that are requested, being created or booting. A machine is counted until it has joined or is confirmed
   * gone, however long that takes.
   */
  readonly provisioning: number
  /** Machines that are finishing their jobs before deletion. The drain can be canceled unless they are migrating. */
  readonly draining: number
  /**
   * Cordoned by the owner, or unusable, and kept running. These machines accept no jobs but still count as machines of
   * the service.
   */
  readonly drained: number
  /**
   * Upper bound on the machines that may exist, whether or not the agent received the last targets. This is what counts
   * against `max`.
   */
  readonly allowed: number
  /** Hourly price of one machine. */
  readonly price?: number
  /** User-facing reason why no machine can be launched now. */
  readonly refusal?: string
}

export const NO_MACHINES: ServiceInCloud = { live: 0, provisioning: 0, draining: 0, drained: 0, allowed: 0 }

/**
 * An overflow cloud: a cloud that is used only while the other clouds lack capacity, because using it means running the
 * per-cloud services there too.
 */
export interface OverflowCloud {
  readonly phase: CloudPhase
  /** Number of machines that the per-cloud services need. */
  readonly perCloudMachines: number
  /** The per-cloud services have failed if they are not ready within this time. */
  readonly startTimeoutMs: number
  readonly openAfterMs: number
  readonly closeAfterMs: number
}

/** The autoscaler's view of one cloud, based on its agent's latest response. */
export interface CloudView {
  readonly name: string
  /** True if the fixed services are ready, so workers can be launched. */
  readonly isReady: boolean
  /** True if the fixed services are not ready, but have not had enough time to count as failing. */
  readonly isStarting?: boolean
  /** See `orderClouds`. */
  readonly weight?: number | undefined
  /** How many more machines the quota and the definition allow. */
  readonly quota: number
  /** Workers to keep even when idle; undefined if there is no minimum. */
  readonly minimum?: { readonly service: string; readonly count: number } | undefined
  /**
   * True if the agent has been unreachable for so long that its machines are replaced elsewhere, although they may
   * still be running.
   */
  readonly isLost?: boolean
  /** True if the cloud is being evacuated: its workers are removed as soon as others can absorb their load. */
  readonly isLeaving?: boolean
  /** True if the owner migrated the workers to this cloud, so new ones launch here first. */
  readonly isDestination?: boolean
  /** Undefined for a cloud that is always in use. */
  readonly overflow?: OverflowCloud | undefined
  /** Keyed by service name. */
  readonly services: ReadonlyMap<string, ServiceInCloud>
}

/** Input for the scale-up and migration decisions. */
export interface ScalingView {
  /** Epoch milliseconds. */
  readonly now: number
  readonly services: readonly ScalableService[]
  /** Demand by service name. A service is absent while the queue is not responding. */
  readonly queues: ReadonlyMap<string, QueueView>
  /** In the order of the definition. */
  readonly clouds: readonly CloudView[]
}

/** The machine counts of a service in one cloud. */
export function serviceIn({ name }: ScalableService, { services }: CloudView): ServiceInCloud {
  return services.get(name) ?? NO_MACHINES
}

/** The minimum machine count of a service in one cloud. */
export function minIn({ name }: ScalableService, { minimum }: CloudView): number {
  return minimum?.service === name ? minimum.count : 0
}

/** Sums one of a service's machine counts over these clouds. */
export function countAcross(
  service: ScalableService,
  clouds: readonly CloudView[],
  key: 'live' | 'provisioning' | 'draining' | 'drained' | 'allowed' | 'moving' | 'unreplaced',
): number {
  return clouds.reduce((sum, cloud) => sum + (serviceIn(service, cloud)[key] ?? 0), 0)
}

/** Whether workers may be launched in a cloud. */
export function isUsable({ isReady, isLeaving, overflow }: CloudView): boolean {
  return isReady && isLeaving !== true && overflow?.phase.state !== 'closed'
}

/**
 * Whether launches should wait for this cloud instead of going to a later one: it is closed or starting, and neither full
 * nor failing.
 */
export function isAwaited(service: string, cloud: CloudView): boolean {
  const { isStarting, isLeaving, overflow, quota, services } = cloud
  if (isUsable(cloud) || isLeaving === true || services.get(service)?.refusal !== undefined) return false
  if (overflow !== undefined && overflow.phase.failures > 0) return false
  return overflow?.phase.state === 'closed' ? quota > overflow.perCloudMachines : isStarting === true && quota > 0
}

/** Whether a cloud is the destination of a move, and launches wait for it. */
export function isPendingDestination(service: string, cloud: CloudView): boolean {
  return cloud.isDestination === true && isAwaited(service, cloud)
}
