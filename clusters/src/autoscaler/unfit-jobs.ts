import { countWords } from '@muster/protocol/format/count.ts'
import { canRun, isLargeEnough, mostAtOnce } from './assign-jobs.ts'
import type { WaitingJobs } from './queue-report.ts'
import { serviceForJob } from './scalable-services.ts'
import type { ScalableService } from './sight.ts'
import type { WorkerShape } from './worker-shapes.ts'

const LARGER = 'Give a service a larger flavor, or ask for less'

/**
 * Tells people of jobs that no worker can run: they start no machines, and would wait for ever in silence.
 *
 * @param unfit - as `assignJobs` has found them
 * @param refused - how many more there are by the word of the queue
 */
export function unfitWords(
  unfit: readonly WaitingJobs[],
  refused: number,
  services: readonly ScalableService[],
  shapes: readonly WorkerShape[],
): readonly string[] {
  const { slots, memory, machines, room, features } = Object.groupBy(unfit, (jobs) => {
    if (serviceForJob(services, jobs.slots) === undefined) return 'slots'
    const fitting = shapesFor(jobs, shapes)
    if (fitting.length > 0) return mostAtOnce(fitting, 'most') < (jobs.machines ?? 1) ? 'machines' : 'room'
    return shapes.some((shape) => isLargeEnough(shape, jobs)) ? 'features' : 'memory'
  })
  const count = refused + countOf(features ?? [])
  const example = features?.[0]?.needs?.map((all) => all.join(' and ')).join(' or ')
  const jobs = `${countWords(count, 'job')}${example ? ` (such as ${example})` : ''}`
  return [
    ...(slots === undefined ? [] : [slotWords(slots, services)]),
    ...(memory === undefined ? [] : [memoryWords(memory, shapes)]),
    ...(machines === undefined ? [] : [machineWords(machines)]),
    ...(room === undefined ? [] : [roomWords(room, shapes)]),
    ...(count === 0 ? [] : [`no worker has what they ask for: ${jobs}. Compare their requirements with the workers`]),
  ]
}

function slotWords(jobs: readonly WaitingJobs[], services: readonly ScalableService[]): string {
  const need = countWords(Math.max(...jobs.map(({ slots }) => slots)), 'slot')
  const most = Math.max(0, ...services.map(({ slots }) => slots))
  return `too large for every worker: ${countWords(countOf(jobs), 'job')} (up to ${need}; a worker has ${most}). ${LARGER}`
}

function machineWords(jobs: readonly WaitingJobs[]): string {
  const need = Math.max(...jobs.map(({ machines = 1 }) => machines))
  return `more machines at once than a service may have: ${countWords(countOf(jobs), 'job')} (up to ${need}). Raise its max, or ask for fewer`
}

function roomWords(jobs: readonly WaitingJobs[], shapes: readonly WorkerShape[]): string {
  const largest = jobs.reduce((one, other) => ((other.machines ?? 1) > (one.machines ?? 1) ? other : one))
  const sizes = `up to ${largest.machines}; there is room for ${mostAtOnce(shapesFor(largest, shapes), 'mostNow')}`
  const next = 'Workers come when there may be more room. Get more quota or another cloud, or ask for fewer'
  return `more machines at once than the clouds have room for now: ${countWords(countOf(jobs), 'job')} (${sizes}). ${next}`
}

function shapesFor(jobs: WaitingJobs, shapes: readonly WorkerShape[]): readonly WorkerShape[] {
  return shapes.filter((shape) => canRun(shape, jobs))
}

function memoryWords(jobs: readonly WaitingJobs[], shapes: readonly WorkerShape[]): string {
  const { slots, memoryMiB = 0 } = jobs.reduce((one, other) =>
    (other.memoryMiB ?? 0) > (one.memoryMiB ?? 0) ? other : one,
  )
  const most = Math.max(0, ...shapes.map((shape) => (shape.service.slots >= slots ? (shape.memoryMiB ?? 0) : 0)))
  const sizes = `up to ${memoryMiB} MiB of memory; a worker with enough slots has ${most} MiB for jobs`
  return `too large for every worker: ${countWords(countOf(jobs), 'job')} (${sizes}). ${LARGER}`
}

function countOf(waiting: readonly WaitingJobs[]): number {
  return waiting.reduce((sum, { jobs }) => sum + jobs, 0)
}
