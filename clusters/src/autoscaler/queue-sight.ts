import { type AssignedJobs, slotsOf } from './assign-jobs.ts'
import type { QueueReading, QueueWorker } from './decide-machines.ts'
import type { BoundJobs, QueueSight } from './sight.ts'

/** What waits for one service, and what its workers have free for that. */
export function queueSight(
  service: string,
  assigned: readonly AssignedJobs[],
  { readAt, workers }: QueueReading,
): QueueSight {
  const own = assigned.filter((jobs) => jobs.service.name === service)
  const rooms = workers
    .filter((worker) => worker.service === service && worker.slots > worker.usedSlots)
    .map((worker) => ({ worker, free: worker.slots - worker.usedSlots }))
  const anywhere = own.filter(({ clouds }) => clouds === undefined)
  const byClouds = Map.groupBy(
    own.filter(({ clouds }) => clouds !== undefined),
    ({ clouds }) => clouds?.join(),
  )
  // Jobs that have the least choice get free slots first.
  const groups = [...byClouds.values()]
    .map((jobs) => ({ jobs, clouds: jobs[0]?.clouds ?? [] }))
    .toSorted((one, other) => one.clouds.length - other.clouds.length)
  const bound = groups.map(({ jobs, clouds }): BoundJobs => {
    const waiting = slotsOf(jobs)
    const fits = hasMemoryFor(jobs)
    let free = 0
    for (const room of rooms.filter(({ worker }) => clouds.includes(worker.cloud) && fits(worker))) {
      const taken = Math.min(room.free, waiting - free)
      room.free -= taken
      free += taken
    }
    return { clouds, waiting, free }
  })
  const fits = hasMemoryFor(anywhere)
  const free = rooms.reduce((sum, room) => sum + (fits(room.worker) ? room.free : 0), 0)
  return { readAt, waiting: slotsOf(anywhere), free, bound, hasParallelJobs: own.some((jobs) => jobs.isParallel) }
}

/** Slots of a worker whose memory is taken are of no use to the jobs that wait. */
function hasMemoryFor(jobs: readonly AssignedJobs[]): (worker: QueueWorker) => boolean {
  const least = jobs.reduce((low, { memoryMiB }) => Math.min(low, memoryMiB), jobs[0]?.memoryMiB ?? 0)
  return ({ memoryMiB, usedMemoryMiB = 0 }) => memoryMiB === undefined || memoryMiB - usedMemoryMiB >= least
}
