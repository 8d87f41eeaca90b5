import type { CloudPhase, ScaleState } from '@muster/protocol/wire/scaling.ts'

/** A scalable service, as its definition says. */
export interface ScalableService {
  readonly name: string
  /** Fewest and most machines in the whole cluster. */
  readonly min: number
  readonly max: number
  /** Slots of one machine; a job takes one or more of them. */
  readonly slots: number
  /** The least that its flavor has. */
  readonly memoryMiB?: number | undefined
  /** A machine without work leaves after so long. */
  readonly idleMs: number
  /** Price counts before weight, and workers leave clouds that are much dearer than another one. */
  readonly movesForPrice?: boolean
}

/** Jobs that only the workers of some clouds can run. */
export interface BoundJobs {
  readonly clouds: readonly string[]
  /** Slots that they need, and those of them that are free there. */
  readonly waiting: number
  readonly free: number
}

/** What the queue says of one service, all of it from one look: numbers of two looks do not fit together. */
export interface QueueSight {
  /** Slots that waiting jobs need. */
  readonly waiting: number
  /** Slots without work, in machines that take jobs. */
  readonly free: number
  /** Epoch milliseconds. */
  readonly readAt: number
  /** Further jobs; their slots are in neither of the numbers above. */
  readonly bound?: readonly BoundJobs[]
  /** Some jobs need several machines at once: for want of one, all the others stand idle. */
  readonly hasParallelJobs?: boolean
  /** Machines that this decision has ordered for those already. */
  readonly ordered?: number
}

/** Machines of one service in one cloud. */
export interface ServiceInCloud
  extends Pick<ScaleState, 'currency' | 'aged' | 'wishing' | 'moving' | 'isEvicting' | 'unreplaced'> {
  readonly live: number
  /** Asked for, being made or booting: each until it has joined or is surely gone, however long that takes. */
  readonly coming: number
  /** Finishing their work before they leave; they can be taken back, unless they move. */
  readonly draining: number
  /** Kept without work by their owner: no help for jobs, but machines of the service all the same. */
  readonly drained: number
  /** The most that there may be now, whatever has become of the head's last word: they count against `max`. */
  readonly allowed: number
  /** Of one machine, an hour. */
  readonly price?: number
  /** Why none can be started now, in words for people. */
  readonly refusal?: string
}

export const NO_MACHINES: ServiceInCloud = { live: 0, coming: 0, draining: 0, drained: 0, allowed: 0 }

/** A cloud that is used only while the others have no room: services of its own have to run there before any worker. */
export interface SpareCloud {
  readonly phase: CloudPhase
  /** Machines of those services. */
  readonly fixed: number
  /** They have failed when they do not work after so long. */
  readonly startLimitMs: number
  readonly openAfterMs: number
  readonly closeAfterMs: number
}

/** One cloud of a cluster, as its agent tells. */
export interface CloudSight {
  readonly name: string
  /** Its fixed services work, so it can have workers. */
  readonly isReady: boolean
  /** Share beside other clouds; one with 0 gets what the others cannot take. */
  readonly weight: number
  /** Machines that quota and definition still allow there. */
  readonly room: number
  /** Workers that it keeps even without work; undefined for none. */
  readonly minimum?: { readonly service: string; readonly count: number } | undefined
  /** Its agent has been silent for so long that others do the work of its machines, which may all still run. */
  readonly isGivenUp?: boolean
  /** Its workers go, as soon as others can take over. */
  readonly isLeaving?: boolean
  /** Its owner has moved the workers here: it gets new ones before all others. */
  readonly isDestination?: boolean
  /** Undefined for a cloud that is always used. */
  readonly spare?: SpareCloud | undefined
  /** By name of the service. */
  readonly services: ReadonlyMap<string, ServiceInCloud>
}

/** All that a decision is made from. */
export interface ClusterSight {
  /** Epoch milliseconds. */
  readonly now: number
  readonly services: readonly ScalableService[]
  /** By name of the service; one that is missing has no queue that answers. */
  readonly queues: ReadonlyMap<string, QueueSight>
  readonly clouds: readonly CloudSight[]
}

/** The machines of a service in one cloud. */
export function hereOf({ name }: ScalableService, { services }: CloudSight): ServiceInCloud {
  return services.get(name) ?? NO_MACHINES
}

/** The fewest machines of a service in one cloud. */
export function minIn({ name }: ScalableService, { minimum }: CloudSight): number {
  return minimum?.service === name ? minimum.count : 0
}

/** One kind of machines of a service, in these clouds together. */
export function total(
  service: ScalableService,
  clouds: readonly CloudSight[],
  key: 'live' | 'coming' | 'draining' | 'drained' | 'allowed' | 'moving' | 'unreplaced',
): number {
  return clouds.reduce((all, cloud) => all + (hereOf(service, cloud)[key] ?? 0), 0)
}

/** Whether a cloud may get workers. */
export function isUsable({ isReady, isLeaving, spare }: CloudSight): boolean {
  return isReady && isLeaving !== true && spare?.phase.state !== 'closed'
}

/** Whether workers were moved to a cloud that has to be opened first, and nothing says that it will not take them. */
export function isAwaited(service: string, cloud: CloudSight): boolean {
  const { isDestination, spare, room, services } = cloud
  if (isDestination !== true || spare === undefined || isUsable(cloud)) return false
  const { state, failures } = spare.phase
  const canOpen = state === 'opening' || (state === 'closed' && room > spare.fixed)
  return canOpen && failures === 0 && services.get(service)?.refusal === undefined
}
