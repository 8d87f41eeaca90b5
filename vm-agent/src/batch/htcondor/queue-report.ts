import type { Origin, QueueReport, WaitingJobs } from '@muster/clusters/autoscaler/queue-report.ts'
import { parseCondorJobStatus } from '@muster/clusters/queue/job-states.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { quoteUnrecognized } from '../unrecognized.ts'
import { sumUse, type Unexplained, withUseOfJobs } from '../used-slots.ts'
import { sumWaiting } from '../waiting-jobs.ts'
import {
  type CondorJob,
  cordonedMachines,
  decodeCondorJobs,
  decodeCondorMachines,
  findMalformedLines,
  retainedMachines,
} from './parse-jobs-and-slots.ts'

/** Universes whose jobs run on workers: vanilla, Java, parallel, virtual machines. Others run on the head, or in other queues. */
export const ON_WORKERS: ReadonlySet<number> = new Set([5, 10, 11, 13])
/** Maximum age of a concurrency limit rejection. HTCondor does not reevaluate jobs while it has no machines. */
const CONCURRENCY_LIMIT_TTL_MS = 300_000

/** Output of `CONDOR_JOBS` and `CONDOR_MACHINES`. */
export interface CondorTexts {
  readonly jobs: string
  readonly machines: string
}

/** State carried from one poll to the next. */
export interface CondorState {
  /** See `withUseOfJobs`. */
  readonly unexplained: Unexplained
}

export const INITIAL_CONDOR_STATE: CondorState = { unexplained: new Map() }

/**
 * Builds a queue report from one poll of an HTCondor pool.
 * @param memory - state from the previous poll
 * @param now - epoch milliseconds
 */
export function decodeCondorQueue(
  texts: CondorTexts,
  memory: CondorState,
  now: number,
): { readonly report: QueueReport; readonly memory: CondorState } {
  const jobs = decodeCondorJobs(texts.jobs).filter(({ universe }) => ON_WORKERS.has(universe))
  const running = sumUse(jobs.filter(({ isRunning }) => isRunning).flatMap(sharesOf))
  const { machines, unexplained } = withUseOfJobs(decodeCondorMachines(texts.machines), running, memory.unexplained)
  const pending = jobs.filter(({ isRunning }) => !isRunning).length
  const [retained, unavailable] = [retainedMachines(texts.machines, jobs), cordonedMachines(texts.machines)]
  const malformed = findMalformedLines(texts.jobs, texts.machines)
  const statuses = jobs.flatMap(({ status }) => (parseCondorJobStatus(status) === undefined ? `${status}` : []))
  const notices = [
    ...quoteUnrecognized("HTCondor's output", malformed, 'It removes no workers meanwhile'),
    ...quoteUnrecognized('the JobStatus', statuses, 'It keeps the workers of such jobs, and launches none'),
  ]
  const report = {
    ...sumWaiting(waitingOf(jobs, now)),
    machines: [...machines.values()],
    totals: { running: jobs.length - pending, pending },
    ...(retained.length > 0 && { retained }),
    ...(unavailable.length > 0 && { unavailable }),
    ...(notices.length > 0 && { notices }),
    ...(malformed.length > 0 && { isIncomplete: true }),
  }
  return { report, memory: { unexplained } }
}

function waitingOf(jobs: readonly CondorJob[], now: number): readonly WaitingJobs[] {
  const limited = limitedKinds(jobs, now)
  const counts = new Map<CondorJob, number>()
  for (const own of Map.groupBy(jobs, ({ cluster }) => cluster).values()) {
    const ready = own.filter((job) => !job.isRunning && job.beginsAt <= now && !limited.has(job.kind))
    const demand = own.reduce((most, job) => Math.max(most, job.demand), 0)
    let remaining = demand - own.filter(({ isRunning }) => isRunning).length
    for (const [index, job] of ready.entries()) {
      if (remaining <= 0) break
      const count = Math.min(remaining, job.machines + (index === 0 ? unmaterializedJobs(job, own.length) : 0))
      counts.set(job, count)
      remaining -= count
    }
  }
  const kinds = Map.groupBy(counts.keys(), (job) => JSON.stringify([job.kind, job.requirements, requestsOf(job)]))
  return [...kinds.values()].flatMap((group) => {
    const origin = originOf(group)
    return group.map((job) => ({ ...requestsOf(job), origin, jobs: counts.get(job) ?? 0 }))
  })
}

/** The autocluster ID is left out, because HTCondor assigns new ones whenever other attributes become significant. */
function originOf(group: readonly CondorJob[]): Origin {
  const [first, ...others] = group.toSorted((left, right) => left.cluster - right.cluster)
  const facts = [first?.cluster, others.at(-1)?.cluster, group.length, first?.requirements, first && requestsOf(first)]
  return { job: `${first?.cluster}`, digest: digestText(JSON.stringify(facts)).slice(0, 16) }
}

function requestsOf({ slots, memoryMiB, gpus }: CondorJob): Omit<WaitingJobs, 'jobs'> {
  return { slots, memoryMiB, ...(gpus > 0 && { gpus: { count: gpus } }) }
}

function sharesOf({ hosts, slots, memoryMiB, gpus }: CondorJob) {
  return hosts.map((host) => [host, { usedSlots: slots, usedMemoryMiB: memoryMiB, usedGpus: gpus }] as const)
}

/** A factory with `max_idle` shows only a few of its jobs, and adds more as soon as those run. */
function unmaterializedJobs({ toCome, limit }: CondorJob, present: number): number {
  return Math.max(0, Math.min(toCome, limit - present))
}

/** Finds jobs blocked by a concurrency limit, such as a license. More machines would not help them. */
function limitedKinds(jobs: readonly CondorJob[], now: number): ReadonlySet<string> {
  const latest = new Map<string, CondorJob>()
  for (const job of jobs) if (job.refusedAt > (latest.get(job.kind)?.refusedAt ?? 0)) latest.set(job.kind, job)
  const limited = [...latest.values()].filter(
    ({ refusal, refusedAt }) => refusal.startsWith('concurrency_limit') && now - refusedAt < CONCURRENCY_LIMIT_TTL_MS,
  )
  return new Set(limited.map(({ kind }) => kind))
}
