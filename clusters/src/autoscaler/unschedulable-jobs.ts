import { formatCount } from '@muster/protocol/format/count.ts'
import { formatGpus } from '../definition/gpus.ts'
import type { ScalableService } from '../definition/scalable-services.ts'
import { serviceForJob, slotsIn } from '../definition/scalable-services.ts'
import { canRun, isLargeEnough, matchesGpus, maxConcurrentWorkers } from './assign-jobs.ts'
import type { WaitingJobs } from './queue-report.ts'
import type { WorkerShape } from './worker-shapes.ts'

/** Starts the message about jobs that need more CPUs or memory than any worker has. */
export const TOO_LARGE = 'too large for every worker'
const LARGER_FLAVOR_HINT = 'Give a service a larger flavor, or request fewer resources'

/**
 * Formats messages about unschedulable jobs. These jobs trigger no scale-up, so without a message they would stay
 * pending unnoticed.
 *
 * @param unschedulable - as returned by `assignJobs`
 * @param reportedByQueue - number of additional jobs that the queue itself reports as unschedulable
 */
export function formatUnschedulableJobs(
  unschedulable: readonly WaitingJobs[],
  reportedByQueue: number,
  services: readonly ScalableService[],
  shapes: readonly WorkerShape[],
): readonly string[] {
  const { gpus, noGpus, slots, memory, machines, oneCloud, quota, features } = Object.groupBy(unschedulable, (jobs) => {
    const mismatch = findMismatch(jobs, services, shapes)
    if (mismatch !== undefined) return mismatch
    const fittingShapes = shapesFor(jobs, shapes)
    if (jobs.inOneCloud === true && maxConcurrentWorkers(fittingShapes, 'maxCountNow') >= (jobs.machines ?? 1))
      return 'oneCloud'
    if (fittingShapes.length > 0)
      return maxConcurrentWorkers(fittingShapes, 'maxCount') < (jobs.machines ?? 1) ? 'machines' : 'quota'
    return shapes.some((shape) => matchesGpus(shape, jobs) && isLargeEnough(shape, jobs)) ? 'features' : 'memory'
  })
  const count = reportedByQueue + countOf(features ?? [])
  const example = features?.[0]?.needs?.map((featureSet) => featureSet.join(' and ')).join(' or ')
  const jobs = `${formatCount(count, 'job')}${example ? ` (such as ${example})` : ''}`
  return [
    ...(gpus === undefined ? [] : [formatMissingGpus(gpus, shapes)]),
    ...(noGpus === undefined ? [] : [formatOnlyGpuWorkers(noGpus)]),
    ...(slots === undefined ? [] : [formatTooManySlots(slots, services)]),
    ...(memory === undefined ? [] : [formatTooMuchMemory(memory, shapes)]),
    ...(machines === undefined ? [] : [formatTooManyMachines(machines)]),
    ...(oneCloud === undefined ? [] : [formatNoSingleCloud(oneCloud)]),
    ...(quota === undefined ? [] : [formatNoCapacity(quota, shapes)]),
    ...(count === 0
      ? []
      : [`no worker meets the requirements of ${jobs}. Compare what the jobs request with what the workers provide`]),
  ]
}

/** Whether a message comes from `formatUnschedulableJobs`, and so concerns only some of the pending jobs. */
export function isAboutUnschedulableJobs(message: string): boolean {
  return /^(no worker (has|meets) |only workers with GPUs |too large for every worker|more machines needed )/.test(
    message,
  )
}

/** Finds out whether no service has the right GPUs for the jobs, or enough job slots among those that do. */
function findMismatch(jobs: WaitingJobs, services: readonly ScalableService[], shapes: readonly WorkerShape[]) {
  if (jobs.gpus === undefined) {
    if (serviceForJob(services, jobs.slots) !== undefined) return undefined
    return services.some(({ slots, max }) => slots >= jobs.slots && max > 0) ? 'noGpus' : 'slots'
  }
  const matching = shapes.filter((shape) => matchesGpus(shape, jobs))
  if (matching.length === 0) return 'gpus'
  return matching.some(({ service, cloud }) => slotsIn(service, cloud) >= jobs.slots) ? undefined : 'slots'
}

function formatMissingGpus(jobs: readonly WaitingJobs[], shapes: readonly WorkerShape[]): string {
  const [example] = jobs.flatMap(({ gpus }) => (gpus === undefined ? [] : formatGpus(gpus)))
  const available = [...new Set(shapes.flatMap(({ gpus }) => (gpus === undefined ? [] : formatGpus(gpus))))]
  const workers = available.length === 0 ? 'workers have none' : `workers have ${available.join(' or ')}`
  return `no worker has the GPUs for ${formatCount(countOf(jobs), 'job')} (such as ${example}; ${workers}). Set "gpus" in a service's flavor, or request other GPUs`
}

function formatOnlyGpuWorkers(jobs: readonly WaitingJobs[]): string {
  return `only workers with GPUs could run ${formatCount(countOf(jobs), 'job')} without GPUs, and are not started for that. Add a service without GPUs, or request a GPU`
}

function formatTooManySlots(jobs: readonly WaitingJobs[], services: readonly ScalableService[]): string {
  const largestRequest = formatCount(Math.max(...jobs.map(({ slots }) => slots)), 'slot')
  const maxSlots = Math.max(
    0,
    ...services.filter(({ gpus }) => (gpus === undefined) === (jobs[0]?.gpus === undefined)).map(({ slots }) => slots),
  )
  return `${TOO_LARGE}: ${formatCount(countOf(jobs), 'job')} (up to ${largestRequest}; a worker has ${maxSlots}). ${LARGER_FLAVOR_HINT}`
}

function formatTooManyMachines(jobs: readonly WaitingJobs[]): string {
  const largestRequest = Math.max(...jobs.map(({ machines = 1 }) => machines))
  return `more machines needed at once than "max" allows: ${formatCount(countOf(jobs), 'job')} (up to ${largestRequest}). Raise "max", or request fewer machines`
}

function formatNoSingleCloud(jobs: readonly WaitingJobs[]): string {
  const largestRequest = Math.max(...jobs.map(({ machines = 1 }) => machines))
  return `more machines needed in one cloud than any has capacity for: ${formatCount(countOf(jobs), 'job')} (up to ${largestRequest}). Request fewer machines, or let the job span clouds (in Slurm: --constraint=any-cloud)`
}

function formatNoCapacity(jobs: readonly WaitingJobs[], shapes: readonly WorkerShape[]): string {
  const largest = jobs.reduce((left, right) => ((right.machines ?? 1) > (left.machines ?? 1) ? right : left))
  const sizes = `up to ${largest.machines}; there is capacity for ${maxConcurrentWorkers(shapesFor(largest, shapes), 'maxCountNow')}`
  const hint = 'The launch is retried later. Add quota or another cloud, or request fewer machines'
  return `more machines needed at once than the clouds have capacity for: ${formatCount(countOf(jobs), 'job')} (${sizes}). ${hint}`
}

function shapesFor(jobs: WaitingJobs, shapes: readonly WorkerShape[]): readonly WorkerShape[] {
  return shapes.filter((shape) => canRun(shape, jobs))
}

function formatTooMuchMemory(jobs: readonly WaitingJobs[], shapes: readonly WorkerShape[]): string {
  const largest = jobs.reduce((left, right) => ((right.memoryMiB ?? 0) > (left.memoryMiB ?? 0) ? right : left))
  const { slots, memoryMiB = 0 } = largest
  const maxMemoryMiB = Math.max(
    0,
    ...shapes.map((shape) =>
      slotsIn(shape.service, shape.cloud) >= slots && matchesGpus(shape, largest) ? (shape.memoryMiB ?? 0) : 0,
    ),
  )
  const sizes = `up to ${memoryMiB} MiB of memory; a worker with enough slots has ${maxMemoryMiB} MiB for jobs`
  return `${TOO_LARGE}: ${formatCount(countOf(jobs), 'job')} (${sizes}). ${LARGER_FLAVOR_HINT}`
}

function countOf(waiting: readonly WaitingJobs[]): number {
  return waiting.reduce((sum, { jobs }) => sum + jobs, 0)
}
