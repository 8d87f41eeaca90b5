import type { WaitingJobs } from './queue-report.ts'
import { bySize, serviceForJob } from './scalable-services.ts'
import type { ScalableService } from './sight.ts'
import type { WorkerShape } from './worker-shapes.ts'

/** Waiting jobs that are alike, and the service whose machines come for them. */
export interface AssignedJobs {
  readonly service: ScalableService
  /** Undefined when those of every cloud can run them. */
  readonly clouds?: readonly string[] | undefined
  /** Of all these jobs together; with those that their memory keeps from other jobs, so it may be a fraction. */
  readonly slots: number
  /** Of each job. */
  readonly memoryMiB: number
  /** Each needs several machines at once. */
  readonly isParallel?: boolean
}

/** All waiting jobs. */
export interface JobAssignment {
  readonly assigned: readonly AssignedJobs[]
  /** Those that no worker can run. */
  readonly unfit: readonly WaitingJobs[]
}

/**
 * Gives each job to the service with the smallest machines that can run it. One that can do so in fewer clouds than a larger one
 * is passed over: the job would wait while those clouds are full.
 *
 * @param shapes - may be empty unless a job `asksForMore`
 */
export function assignJobs(
  waiting: readonly WaitingJobs[],
  services: readonly ScalableService[],
  shapes: readonly WorkerShape[],
): JobAssignment {
  const assigned: AssignedJobs[] = []
  const unfit: WaitingJobs[] = []
  for (const jobs of waiting) {
    if (jobs.jobs === 0) continue
    const found = asksForMore(jobs) ? assignByShape(jobs, shapes) : assignBySlots(jobs, services)
    if (found === undefined) unfit.push(jobs)
    else assigned.push(found)
  }
  return { assigned, unfit }
}

/** Whether jobs need more than slots. */
export function asksForMore({ machines, memoryMiB, needs }: WaitingJobs): boolean {
  return machines !== undefined || memoryMiB !== undefined || needs !== undefined
}

/** Whether an empty worker has the slots and the memory for a job. One of unknown size has to be tried. */
export function isLargeEnough(shape: WorkerShape, { slots, memoryMiB = 0 }: WaitingJobs): boolean {
  return shape.service.slots >= slots && (shape.memoryMiB ?? memoryMiB) >= memoryMiB
}

/** Slots that jobs wait for, as a whole number. */
export function slotsOf(jobs: readonly AssignedJobs[]): number {
  // Three thirds may add up to a little more than one.
  return Math.ceil(Math.round(jobs.reduce((sum, { slots }) => sum + slots, 0) * 1000) / 1000)
}

function assignBySlots({ slots, jobs }: WaitingJobs, services: readonly ScalableService[]): AssignedJobs | undefined {
  const service = serviceForJob(services, slots)
  return service && { service, slots: slots * jobs, memoryMiB: 0 }
}

/** Whether a worker could run a job, or its part of one for several machines. */
export function canRun(shape: WorkerShape, jobs: WaitingJobs): boolean {
  const { needs = [[]] } = jobs
  return isLargeEnough(shape, jobs) && needs.some((all) => all.every((one) => shape.features.includes(one)))
}

/** The most workers of these shapes that one service can have at once: by the definition, or now. */
export function mostAtOnce(shapes: readonly WorkerShape[], limit: 'most' | 'mostNow'): number {
  const sums = Array.from(
    Map.groupBy(shapes, ({ service }) => service),
    ([{ max }, places]) =>
      Math.min(
        max,
        places.reduce((sum, shape) => sum + (shape[limit] ?? shape.most), 0),
      ),
  )
  return Math.max(0, ...sums)
}

function assignByShape(waiting: WaitingJobs, shapes: readonly WorkerShape[]): AssignedJobs | undefined {
  const { slots, jobs, machines = 1, memoryMiB = 0 } = waiting
  const fitting = Map.groupBy(
    shapes.filter((shape) => canRun(shape, waiting)),
    ({ service }) => service,
  )
  // A job for one machine starts none in vain: it waits for room.
  const [best] = [...fitting]
    .filter(([, places]) => machines === 1 || mostAtOnce(places, 'mostNow') >= machines)
    .toSorted(([one, here], [other, there]) => there.length - here.length || bySize(one, other))
  if (best === undefined) return undefined
  const [service, places] = best
  // Where the workers are smaller, more follow as soon as those are full.
  const largest = Math.max(...places.map((shape) => shape.memoryMiB ?? Number.POSITIVE_INFINITY))
  const share = memoryMiB === 0 ? 0 : service.slots / Math.floor(largest / memoryMiB)
  const isEverywhere = places.length === shapes.filter((shape) => shape.service === service).length
  const clouds = isEverywhere ? undefined : places.map(({ cloud }) => cloud)
  // Several such jobs may share their workers, but each needs that many different ones.
  const least = machines > 1 ? machines * service.slots : 0
  const needed = Math.max(least, Math.max(slots, share) * machines * jobs)
  return { service, clouds, slots: needed, memoryMiB, isParallel: machines > 1 }
}
