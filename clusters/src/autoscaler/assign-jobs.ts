import type { ClusterCloud } from '@muster/protocol/wire/clusters/clusters.ts'
import { orderClouds } from '../definition/cloud-order.ts'
import { byCost, type ScalableService, serviceForJob } from '../definition/scalable-services.ts'
import type { QueueWorker } from './autoscaler-input.ts'
import type { WaitingJobs } from './queue-report.ts'
import { slotsOf, type WorkerShape } from './worker-shapes.ts'

/** A group of identical pending jobs, and the service that is scaled up for them. */
export interface AssignedJobs {
  readonly request: WaitingJobs
  readonly service: ScalableService
  /** Clouds whose workers can run these jobs. Undefined if all clouds can. */
  readonly clouds?: readonly string[] | undefined
  /** Total job slots required. Includes slots that their memory or GPUs make unusable, so it may be fractional. */
  readonly slots: number
  /** Total job slots that single-machine jobs have requested. Only set if the service's size differs between clouds. */
  readonly requestedSlots?: number
}

/** The result of assigning all pending jobs to services. */
export interface JobAssignment {
  readonly assigned: readonly AssignedJobs[]
  /** Jobs that no worker can run. */
  readonly unschedulable: readonly WaitingJobs[]
}

/**
 * Assigns each job to the cheapest service that can run it in the first cloud that can. One whose machines are not to be
 * had in any cloud comes last, so that the job does not wait for them while another type would do.
 *
 * @param shapes - only needed if `dependsOnShape` is true for some job
 */
export function assignJobs(
  waiting: readonly WaitingJobs[],
  services: readonly ScalableService[],
  shapes: readonly WorkerShape[],
  clouds: readonly ClusterCloud[] = [],
): JobAssignment {
  const assigned: AssignedJobs[] = []
  const unschedulable: WaitingJobs[] = []
  for (const jobs of waiting) {
    if (jobs.jobs === 0) continue
    const assignment = dependsOnShape(jobs, services)
      ? assignByShape(jobs, shapes, clouds)
      : assignBySlots(jobs, services)
    if (assignment === undefined) unschedulable.push(jobs)
    else assigned.push(assignment)
  }
  return { assigned, unschedulable }
}

/** Whether the choice of a service for these jobs depends on what its workers provide in each cloud. */
export function dependsOnShape(jobs: WaitingJobs, services: readonly ScalableService[]): boolean {
  return hasConstraints(jobs) || services.length > 1 || services.some(({ slotsByCloud }) => slotsByCloud !== undefined)
}

/** Whether the jobs require anything besides job slots. */
function hasConstraints({ machines, memoryMiB, gpus, needs, only, isExclusive }: WaitingJobs): boolean {
  return [machines, memoryMiB, gpus, needs, only, isExclusive].some((constraint) => constraint !== undefined)
}

/** Whether an empty worker has enough job slots and memory for a job. Unknown memory is assumed to be enough. */
export function isLargeEnough(shape: WorkerShape, { slots, memoryMiB = 0 }: WaitingJobs): boolean {
  return slotsOf(shape) >= slots && (shape.memoryMiB ?? memoryMiB) >= memoryMiB
}

/** Returns how many jobs fit into some GPUs. The margin makes up for rounding, since shares such as 0.1 are inexact. */
export function countGpuJobs(gpus: number, perJob: number): number {
  return Math.floor(gpus / perJob + 1e-6)
}

/** Whether a worker has the GPUs that a job needs. A job without GPUs never starts a worker that is paid for them. */
export function matchesGpus(shape: WorkerShape, { gpus }: WaitingJobs): boolean {
  if (gpus === undefined) return shape.service.gpus === undefined
  return (shape.gpus?.count ?? 0) >= gpus.count && (gpus.model === undefined || gpus.model === shape.gpus?.model)
}

function assignBySlots(request: WaitingJobs, services: readonly ScalableService[]): AssignedJobs | undefined {
  const service = serviceForJob(services, request.slots)
  return service && { request, service, slots: request.slots * request.jobs }
}

/** Whether a worker of this shape can run the job, or its share of a multi-machine job. */
export function canRun(shape: WorkerShape, jobs: WaitingJobs): boolean {
  const { service, cloud, features } = shape
  return (
    isLargeEnough(shape, jobs) &&
    matchesGpus(shape, jobs) &&
    isEligible({ service: service.name, cloud, features }, jobs)
  )
}

/** Whether a worker has the type and the features that a job requires. Unknown features are assumed to match. */
export function isEligible(
  { service, cloud, features }: Pick<QueueWorker, 'service' | 'cloud' | 'features'>,
  { needs = [[]], only }: WaitingJobs,
): boolean {
  return (
    only?.some((type) => type.service === service && type.cloud === cloud) !== false &&
    needs.some((featureSet) => featureSet.every((feature) => features?.includes(feature) !== false))
  )
}

/**
 * The largest number of workers that any one service can have with these shapes.
 *
 * @param limit - `maxCount` for the definition's limit, or `maxCountNow` for the clouds' current capacity
 */
export function maxConcurrentWorkers(shapes: readonly WorkerShape[], limit: 'maxCount' | 'maxCountNow'): number {
  const sums = Array.from(
    Map.groupBy(shapes, ({ service }) => service),
    ([{ max }, group]) =>
      Math.min(
        max,
        group.reduce((sum, shape) => sum + (shape[limit] ?? shape.maxCount), 0),
      ),
  )
  return Math.max(0, ...sums)
}

function assignByShape(
  waiting: WaitingJobs,
  shapes: readonly WorkerShape[],
  definedClouds: readonly ClusterCloud[],
): AssignedJobs | undefined {
  const { slots, jobs, machines = 1, memoryMiB = 0, gpus } = waiting
  const isInOneCloud = waiting.inOneCloud === true && machines > 1
  const shapesByService = Map.groupBy(
    shapes.filter(
      (shape) => canRun(shape, waiting) && (!isInOneCloud || (shape.maxCountNow ?? shape.maxCount) >= machines),
    ),
    ({ service }) => service,
  )
  const obtainable = [...shapesByService.values()].flat().filter(({ isUnobtainable }) => isUnobtainable !== true)
  const isIn = (group: readonly ClusterCloud[], shape: WorkerShape) => group.some(({ name }) => name === shape.cloud)
  const first = orderClouds(definedClouds).find((group) => obtainable.some((shape) => isIn(group, shape))) ?? []
  const isByPrice = obtainable.some(({ service }) => service.movesForPrice === true)
  const rankOf = (group: readonly WorkerShape[]) => {
    if (group.every(({ isUnobtainable }) => isUnobtainable)) return 2
    // A shape has no CPUs in a cloud that has no flavor for it.
    return isByPrice || group.some((shape) => isIn(first, shape) && shape.cpus !== undefined) ? 0 : 1
  }
  // A multi-machine job needs capacity for all its machines up front. A single-machine job can simply wait for
  // capacity.
  const [best] = [...shapesByService]
    .filter(([, group]) => machines === 1 || maxConcurrentWorkers(group, 'maxCountNow') >= machines)
    .toSorted(
      ([left, leftShapes], [right, rightShapes]) => rankOf(leftShapes) - rankOf(rightShapes) || byCost(left, right),
    )
  if (best === undefined) return undefined
  const [service, group] = best
  // Plan with the largest shape. If a cloud has smaller workers, later decisions launch more once those workers are
  // full.
  const maxMemoryMiB = Math.max(...group.map((shape) => shape.memoryMiB ?? Number.POSITIVE_INFINITY))
  const slotsByMemory = memoryMiB === 0 ? 0 : service.slots / Math.floor(maxMemoryMiB / memoryMiB)
  const maxGpus = Math.max(...group.map((shape) => shape.gpus?.count ?? 0))
  const slotsByGpus = gpus === undefined ? 0 : service.slots / countGpuJobs(maxGpus, gpus.count)
  const isEverywhere = group.length === shapes.filter((shape) => shape.service === service).length
  const clouds = isEverywhere ? undefined : group.map(({ cloud }) => cloud)
  // Parallel jobs can share workers with each other, but each one needs `machines` distinct workers.
  const minSlots = machines > 1 ? machines * service.slots : 0
  const slotsPerMachine = waiting.isExclusive === true ? service.slots : Math.max(slots, slotsByMemory, slotsByGpus)
  return {
    request: waiting,
    service,
    clouds,
    slots: Math.max(minSlots, slotsPerMachine * machines * jobs),
    ...(service.slotsByCloud !== undefined && machines === 1 && { requestedSlots: slots * jobs }),
  }
}

/** Whether each of these jobs needs several machines at the same time. */
export function isParallel({ request: { machines = 1 } }: AssignedJobs): boolean {
  return machines > 1
}
