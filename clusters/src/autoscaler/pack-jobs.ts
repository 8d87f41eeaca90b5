import { machineName } from '@muster/protocol/network/machine-name.ts'
import { type AssignedJobs, countGpuJobs, isEligible, isParallel } from './assign-jobs.ts'
import type { QueueWorker } from './autoscaler-input.ts'
import type { WaitingJobs } from './queue-report.ts'

/** A group of pending jobs, without those that fit on the workers of another service. */
export interface PackedJobs extends AssignedJobs {
  /** The part of `slots` for which new machines are needed. */
  readonly unservedSlots: number
  /** The existing workers that the jobs are expected to use. */
  readonly workers: readonly QueueWorker[]
  /** Whether all the workers that one of the jobs needs are idle. */
  readonly hasIdleWorkers: boolean
}

/** What is left of a worker. */
interface FreeResources {
  readonly worker: QueueWorker
  slots: number
  memoryMiB: number
  gpus: number
}

/**
 * Packs the pending jobs onto the existing workers, first fit. A sum of free job slots would not do: three workers with
 * one each cannot run a job that needs three.
 */
export function packJobs(assigned: readonly AssignedJobs[], workers: readonly QueueWorker[]): readonly PackedJobs[] {
  let free = assigned.length === 0 ? [] : workers.map(freeResourcesOf)
  return assigned.toSorted(hardestFirst).map((jobs) => {
    free = free.filter(({ slots }) => slots > 0)
    const isAllowed = createExclusionFilter(jobs.request)
    const candidates = free.filter(({ worker }) => suits(worker, jobs) && isAllowed(worker))
    return isParallel(jobs) ? packParallelJobs(jobs, candidates) : packSingleJobs(jobs, candidates)
  })
}

/** A group of pending jobs, after the own workers have taken their part. */
export interface OwnPackedJobs extends Pick<PackedJobs, 'request' | 'hasIdleWorkers'> {
  /** The number of jobs that found no room. */
  readonly unserved: number
}

/**
 * Packs the pending jobs onto own workers, each with its real size. A parallel job gets all its machines here, or none.
 *
 * @param starting - workers that are not in the queue yet
 */
export function packOwnWorkers(
  waiting: readonly WaitingJobs[],
  workers: readonly QueueWorker[],
  starting: readonly QueueWorker[],
): readonly OwnPackedJobs[] {
  // Like Slurm, keep the GPUs and the large machines for the jobs that need them.
  let free = [...workers, ...starting]
    .toSorted((left, right) => (left.gpus?.count ?? 0) - (right.gpus?.count ?? 0) || left.slots - right.slots)
    .map(freeResourcesOf)
  const hardest = waiting.toSorted(
    (left, right) =>
      (right.gpus?.count ?? 0) - (left.gpus?.count ?? 0) ||
      (right.machines ?? 1) - (left.machines ?? 1) ||
      right.slots - left.slots,
  )
  return hardest.map((request) => {
    const { machines = 1, gpus } = request
    free = free.filter(({ slots }) => slots > 0)
    const isAllowed = createExclusionFilter(request)
    const candidates = free.filter(
      ({ worker }) =>
        isEligible(worker, request) && isAllowed(worker) && (gpus?.model ?? worker.gpus?.model) === worker.gpus?.model,
    )
    const idle = new Set<QueueWorker>()
    let unserved = request.jobs
    while (unserved > 0) {
      const chosen = candidates.filter((one) => capacityFor(request, one) > 0).slice(0, machines)
      if (chosen.length < machines) break
      const count = Math.min(unserved, ...chosen.map((one) => capacityFor(request, one)))
      for (const one of chosen) allocate(request, one, count)
      for (const { worker } of chosen) if (isUnused(worker) && !starting.includes(worker)) idle.add(worker)
      unserved -= count
    }
    return { request, unserved, hasIdleWorkers: idle.size >= machines }
  })
}

/** @returns a function that is false for the workers that the jobs have excluded by name */
function createExclusionFilter(request: WaitingJobs): (worker: QueueWorker) => boolean {
  const excluded = new Set(request.excluded)
  return (worker) => excluded.size === 0 || !excluded.has(machineName(worker, 'scalable'))
}

function freeResourcesOf(worker: QueueWorker): FreeResources {
  const { slots, usedSlots, memoryMiB = Number.POSITIVE_INFINITY, usedMemoryMiB = 0, gpus, usedGpus = 0 } = worker
  return { worker, slots: slots - usedSlots, memoryMiB: memoryMiB - usedMemoryMiB, gpus: (gpus?.count ?? 0) - usedGpus }
}

/** A batch system keeps workers idle for a parallel job, so other jobs cannot count on them. */
function hardestFirst(left: AssignedJobs, right: AssignedJobs): number {
  const cloudCount = ({ clouds }: AssignedJobs) => clouds?.length ?? Number.MAX_SAFE_INTEGER
  const slotsPerJob = ({ slots, request }: AssignedJobs) => slots / request.jobs
  return (
    Number(isParallel(right)) - Number(isParallel(left)) ||
    cloudCount(left) - cloudCount(right) ||
    slotsPerJob(right) - slotsPerJob(left)
  )
}

function suits(worker: QueueWorker, jobs: AssignedJobs): boolean {
  const { request, service, clouds } = jobs
  if (!isEligible(worker, request)) return false
  if (worker.service === service.name) return clouds?.includes(worker.cloud) !== false
  const hasKnownFeatures = request.needs === undefined || worker.features !== undefined
  return !isParallel(jobs) && hasKnownFeatures && worker.gpus === undefined
}

/** The number of such jobs, or parts of parallel jobs, that a worker can still take. */
function capacityFor({ slots, memoryMiB, gpus, isExclusive }: WaitingJobs, free: FreeResources): number {
  const shares = [
    free.slots / slots,
    memoryMiB ? free.memoryMiB / memoryMiB : Number.POSITIVE_INFINITY,
    gpus ? countGpuJobs(free.gpus, gpus.count) : Number.POSITIVE_INFINITY,
    isExclusive ? free.slots / free.worker.slots : Number.POSITIVE_INFINITY,
  ]
  return Math.max(0, Math.floor(Math.min(...shares)))
}

function allocate({ slots, memoryMiB = 0, gpus, isExclusive }: WaitingJobs, free: FreeResources, count: number): void {
  free.slots = isExclusive ? 0 : free.slots - count * slots
  free.memoryMiB -= count * memoryMiB
  free.gpus -= count * (gpus?.count ?? 0)
}

function packSingleJobs(jobs: AssignedJobs, candidates: readonly FreeResources[]): PackedJobs {
  const { request, service, slots, requestedSlots } = jobs
  const isOfOtherService = ({ worker }: FreeResources) => Number(worker.service !== service.name)
  const workers: QueueWorker[] = []
  let [unserved, elsewhere] = [request.jobs, 0]
  for (const free of candidates.toSorted((left, right) => isOfOtherService(left) - isOfOtherService(right))) {
    const count = Math.min(unserved, capacityFor(request, free))
    if (count === 0) continue
    allocate(request, free, count)
    workers.push(free.worker)
    unserved -= count
    elsewhere += count * isOfOtherService(free)
  }
  return {
    ...jobs,
    slots: slots * (1 - elsewhere / request.jobs),
    ...(requestedSlots !== undefined && { requestedSlots: requestedSlots - elsewhere * request.slots }),
    unservedSlots: (slots * unserved) / request.jobs,
    workers,
    hasIdleWorkers: workers.some(isUnused),
  }
}

function packParallelJobs(jobs: AssignedJobs, candidates: readonly FreeResources[]): PackedJobs {
  const { request, service } = jobs
  const { machines = 1 } = request
  const used = new Set<QueueWorker>()
  let [unserved, unservedSlots] = [request.jobs, 0]
  while (unserved > 0 && unservedSlots === 0) {
    const chosen = candidates.filter((free) => capacityFor(request, free) > 0).slice(0, machines)
    for (const { worker } of chosen) used.add(worker)
    if (chosen.length === machines) {
      const count = Math.min(unserved, ...chosen.map((free) => capacityFor(request, free)))
      for (const free of chosen) allocate(request, free, count)
      unserved -= count
    } else {
      // These workers wait for the missing ones.
      for (const free of chosen) free.slots = 0
      const required = Math.max(machines * service.slots, (jobs.slots * unserved) / request.jobs)
      unservedSlots = required - chosen.length * service.slots
    }
  }
  const workers = [...used]
  return { ...jobs, unservedSlots, workers, hasIdleWorkers: workers.filter(isUnused).length >= machines }
}

/** A worker on which jobs have just ended may only look idle, between two short or failing ones. */
function isUnused({ usedSlots, ended = 0 }: QueueWorker): boolean {
  return usedSlots === 0 && ended === 0
}
