import { type AssignedJobs, slotsOf } from './assign-jobs.ts'
import type { QueueSnapshot, QueueWorker } from './autoscaler.ts'
import type { QueueView, RestrictedJobs } from './scaling-view.ts'

/** Sums up the pending jobs of one service and the free job slots that can serve them. */
export function buildQueueView(
  service: string,
  assigned: readonly AssignedJobs[],
  { readAt, workers }: QueueSnapshot,
): QueueView {
  const own = assigned.filter((jobs) => jobs.service.name === service)
  const available = workers
    .filter((worker) => worker.service === service && worker.slots > worker.usedSlots)
    .map((worker) => ({ worker, free: worker.slots - worker.usedSlots }))
  const anywhere = own.filter(({ clouds }) => clouds === undefined)
  const byClouds = Map.groupBy(
    own.filter(({ clouds }) => clouds !== undefined),
    ({ clouds }) => clouds?.join(),
  )
  // Jobs with the fewest eligible clouds get the free job slots first.
  const groups = [...byClouds.values()]
    .map((jobs) => ({ jobs, clouds: jobs[0]?.clouds ?? [] }))
    .toSorted((one, other) => one.clouds.length - other.clouds.length)
  const restricted = groups.map(({ jobs, clouds }): RestrictedJobs => {
    const waiting = slotsOf(jobs)
    const fits = hasMemoryFor(jobs)
    let free = 0
    for (const entry of available.filter(({ worker }) => clouds.includes(worker.cloud) && fits(worker))) {
      const taken = Math.min(entry.free, waiting - free)
      entry.free -= taken
      free += taken
    }
    return { clouds, waiting, free }
  })
  const fits = hasMemoryFor(anywhere)
  const free = available.reduce((sum, entry) => sum + (fits(entry.worker) ? entry.free : 0), 0)
  return { readAt, waiting: slotsOf(anywhere), free, restricted, hasParallelJobs: own.some((jobs) => jobs.isParallel) }
}

/**
 * Returns a test for whether a worker has enough free memory for the smallest of these jobs. Otherwise its free job
 * slots are unusable.
 */
function hasMemoryFor(jobs: readonly AssignedJobs[]): (worker: QueueWorker) => boolean {
  const minMemoryMiB = jobs.reduce((low, { memoryMiB }) => Math.min(low, memoryMiB), jobs[0]?.memoryMiB ?? 0)
  return ({ memoryMiB, usedMemoryMiB = 0 }) => memoryMiB === undefined || memoryMiB - usedMemoryMiB >= minMemoryMiB
}
