import { slotsIn } from '../definition/scalable-services.ts'
import { type AssignedJobs, slotsOf } from './assign-jobs.ts'
import type { QueueSnapshot, QueueWorker } from './autoscaler.ts'
import type { QueueView, RestrictedJobs } from './scaling-view.ts'

/** Sums up the pending jobs of one service and the free job slots that can serve them. */
export function buildQueueView(
  service: string,
  assigned: readonly AssignedJobs[],
  { readAt, workers }: QueueSnapshot,
): QueueView {
  const serviceJobs = assigned.filter((jobs) => jobs.service.name === service)
  const availableWorkers = workers
    .filter((worker) => worker.service === service && worker.slots > worker.usedSlots)
    .map((worker) => ({ worker, free: freeSlotsOf(worker, serviceJobs) }))
  const unrestrictedJobs = serviceJobs.filter(({ clouds }) => clouds === undefined)
  const byClouds = Map.groupBy(
    serviceJobs.filter(({ clouds }) => clouds !== undefined),
    ({ clouds }) => clouds?.join(),
  )
  // Jobs with the fewest eligible clouds get the free job slots first.
  const groups = [...byClouds.values()]
    .map((jobs) => ({ jobs, clouds: jobs[0]?.clouds ?? [] }))
    .toSorted((left, right) => left.clouds.length - right.clouds.length)
  const restricted = groups.map(({ jobs, clouds }): RestrictedJobs => {
    const waiting = slotsOf(jobs)
    const fits = hasResourcesFor(jobs)
    let free = 0
    for (const entry of availableWorkers.filter(({ worker }) => clouds.includes(worker.cloud) && fits(worker))) {
      const reservedSlots = Math.min(entry.free, waiting - free)
      entry.free -= reservedSlots
      free += reservedSlots
    }
    return { clouds, waiting, free, ...requestedSlotsOf(jobs) }
  })
  const fits = hasResourcesFor(unrestrictedJobs)
  const free = availableWorkers.reduce((sum, entry) => sum + (fits(entry.worker) ? entry.free : 0), 0)
  const waitingGpus = serviceJobs.reduce((sum, { gpus }) => sum + (gpus?.total ?? 0), 0)
  return {
    readAt,
    ...(waitingGpus > 0 && { waitingGpus }),
    waiting: slotsOf(unrestrictedJobs),
    ...requestedSlotsOf(unrestrictedJobs),
    free,
    restricted,
    hasParallelJobs: serviceJobs.some((jobs) => jobs.isParallel),
  }
}

function requestedSlotsOf(jobs: readonly AssignedJobs[]): Pick<QueueView, 'requestedSlots'> {
  const requestedSlots = jobs.reduce((sum, group) => sum + (group.requestedSlots ?? 0), 0)
  return requestedSlots === 0 ? {} : { requestedSlots }
}

/** Jobs with GPUs can use only the share of a worker's job slots that corresponds to its free GPUs. */
function freeSlotsOf(
  { cloud, slots, usedSlots, gpus, usedGpus = 0 }: QueueWorker,
  jobs: readonly AssignedJobs[],
): number {
  const service = jobs[0]?.service
  if (service === undefined) return slots - usedSlots
  // Parallel jobs are counted in whole machines of the largest flavor, and a smaller worker is a whole machine too.
  const scale = jobs.some(({ isParallel }) => isParallel) ? service.slots / slotsIn(service, cloud) : 1
  const free = Math.round((slots - usedSlots) * scale)
  if (service.gpus === undefined || gpus === undefined) return free
  return Math.min(free, Math.ceil(service.slots * Math.max(0, 1 - usedGpus / gpus.count)))
}

/**
 * Returns a predicate: whether a worker has enough free memory and GPUs for the smallest of these jobs. If it does not,
 * its free job slots are unusable.
 */
function hasResourcesFor(jobs: readonly AssignedJobs[]): (worker: QueueWorker) => boolean {
  const minMemoryMiB = jobs.reduce((lowest, { memoryMiB }) => Math.min(lowest, memoryMiB), jobs[0]?.memoryMiB ?? 0)
  const minGpus = jobs.reduce((lowest, { gpus }) => Math.min(lowest, gpus?.each ?? 0), jobs[0]?.gpus?.each ?? 0)
  return ({ memoryMiB, usedMemoryMiB = 0, gpus, usedGpus = 0 }) =>
    (memoryMiB === undefined || memoryMiB - usedMemoryMiB >= minMemoryMiB) &&
    Math.max(0, (gpus?.count ?? 0) - usedGpus) >= minGpus
}
