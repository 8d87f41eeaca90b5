import { formatCount } from '@muster/protocol/format/count.ts'
import type { ScalableService } from '../definition/scalable-services.ts'
import { serviceForJob } from '../definition/scalable-services.ts'
import { canRun, isLargeEnough, maxConcurrentWorkers } from './assign-jobs.ts'
import type { WaitingJobs } from './queue-report.ts'
import type { WorkerShape } from './worker-shapes.ts'

const LARGER_FLAVOR_HINT = 'Give a service a larger flavor, or request less'

/**
 * Formats messages about unschedulable jobs. These trigger no scale-up, so without a message they would stay pending
 * unnoticed.
 *
 * @param unschedulable - as returned by `assignJobs`
 * @param refused - number of further jobs that the queue itself reports as unschedulable
 */
export function formatUnschedulableJobs(
  unschedulable: readonly WaitingJobs[],
  refused: number,
  services: readonly ScalableService[],
  shapes: readonly WorkerShape[],
): readonly string[] {
  const { slots, memory, machines, quota, features } = Object.groupBy(unschedulable, (jobs) => {
    if (serviceForJob(services, jobs.slots) === undefined) return 'slots'
    const fitting = shapesFor(jobs, shapes)
    if (fitting.length > 0)
      return maxConcurrentWorkers(fitting, 'maxCount') < (jobs.machines ?? 1) ? 'machines' : 'quota'
    return shapes.some((shape) => isLargeEnough(shape, jobs)) ? 'features' : 'memory'
  })
  const count = refused + countOf(features ?? [])
  const example = features?.[0]?.needs?.map((all) => all.join(' and ')).join(' or ')
  const jobs = `${formatCount(count, 'job')}${example ? ` (such as ${example})` : ''}`
  return [
    ...(slots === undefined ? [] : [formatTooManySlots(slots, services)]),
    ...(memory === undefined ? [] : [formatTooMuchMemory(memory, shapes)]),
    ...(machines === undefined ? [] : [formatTooManyMachines(machines)]),
    ...(quota === undefined ? [] : [formatNoCapacity(quota, shapes)]),
    ...(count === 0 ? [] : [`no worker meets the requirements of ${jobs}. Compare the requirements with the workers`]),
  ]
}

function formatTooManySlots(jobs: readonly WaitingJobs[], services: readonly ScalableService[]): string {
  const need = formatCount(Math.max(...jobs.map(({ slots }) => slots)), 'slot')
  const maxSlots = Math.max(0, ...services.map(({ slots }) => slots))
  return `too large for every worker: ${formatCount(countOf(jobs), 'job')} (up to ${need}; a worker has ${maxSlots}). ${LARGER_FLAVOR_HINT}`
}

function formatTooManyMachines(jobs: readonly WaitingJobs[]): string {
  const need = Math.max(...jobs.map(({ machines = 1 }) => machines))
  return `more machines needed at once than max allows: ${formatCount(countOf(jobs), 'job')} (up to ${need}). Raise max, or request fewer`
}

function formatNoCapacity(jobs: readonly WaitingJobs[], shapes: readonly WorkerShape[]): string {
  const largest = jobs.reduce((one, other) => ((other.machines ?? 1) > (one.machines ?? 1) ? other : one))
  const sizes = `up to ${largest.machines}; there is capacity for ${maxConcurrentWorkers(shapesFor(largest, shapes), 'maxCountNow')}`
  const next = 'The launch is retried later. Add quota or another cloud, or request fewer'
  return `more machines needed at once than the clouds have capacity for: ${formatCount(countOf(jobs), 'job')} (${sizes}). ${next}`
}

function shapesFor(jobs: WaitingJobs, shapes: readonly WorkerShape[]): readonly WorkerShape[] {
  return shapes.filter((shape) => canRun(shape, jobs))
}

function formatTooMuchMemory(jobs: readonly WaitingJobs[], shapes: readonly WorkerShape[]): string {
  const { slots, memoryMiB = 0 } = jobs.reduce((one, other) =>
    (other.memoryMiB ?? 0) > (one.memoryMiB ?? 0) ? other : one,
  )
  const maxMemoryMiB = Math.max(
    0,
    ...shapes.map((shape) => (shape.service.slots >= slots ? (shape.memoryMiB ?? 0) : 0)),
  )
  const sizes = `up to ${memoryMiB} MiB of memory; a worker with enough slots has ${maxMemoryMiB} MiB for jobs`
  return `too large for every worker: ${formatCount(countOf(jobs), 'job')} (${sizes}). ${LARGER_FLAVOR_HINT}`
}

function countOf(waiting: readonly WaitingJobs[]): number {
  return waiting.reduce((sum, { jobs }) => sum + jobs, 0)
}
