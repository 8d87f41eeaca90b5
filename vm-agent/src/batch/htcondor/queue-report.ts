import type { QueueReport, WaitingJobs } from '@muster/clusters/autoscaler/queue-report.ts'
import { sumUse, type Unexplained, withUseOfJobs } from '../used-slots.ts'
import { sumWaiting } from '../waiting-jobs.ts'
import { type FailedMatches, NO_FAILED_MATCHES, nextFailedMatches } from './failed-matches.ts'
import { type CondorJob, decodeCondorJobs, decodeCondorMachines, retainedMachines } from './parse-jobs-and-slots.ts'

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
  readonly refusals: FailedMatches
  /** See `withUseOfJobs`. */
  readonly unexplained: Unexplained
}

export const INITIAL_CONDOR_STATE: CondorState = { refusals: NO_FAILED_MATCHES, unexplained: new Map() }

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
  // A machine that was just matched to a job is not idle.
  const settled = [...machines].flatMap(([host, machine]) => (unexplained.has(host) ? [] : machine))
  const refusals = nextFailedMatches(memory.refusals, { jobs, machines: settled, now })
  const limited = limitedKinds(jobs, now)
  const waiting: WaitingJobs[] = []
  let unfit = 0
  for (const [cluster, own] of Map.groupBy(jobs, (job) => job.cluster)) {
    const ready = own.filter((job) => !job.isRunning && job.beginsAt <= now && !limited.has(job.kind))
    for (const [index, job] of ready.entries()) {
      const count = job.machines + (index === 0 ? unmaterializedJobs(job, own.length) : 0)
      if (refusals.unfit.has(cluster)) unfit += count
      else waiting.push({ ...requestsOf(job), jobs: count })
    }
  }
  const pending = jobs.filter(({ isRunning }) => !isRunning).length
  const totals = { running: jobs.length - pending, pending }
  const report = { ...sumWaiting(waiting), machines: [...machines.values()], unfit, totals }
  const retained = retainedMachines(texts.machines, jobs)
  return { report: retained.length === 0 ? report : { ...report, retained }, memory: { refusals, unexplained } }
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
function limitedKinds(jobs: readonly CondorJob[], now: number): ReadonlySet<number> {
  const latest = new Map<number, CondorJob>()
  for (const job of jobs) if (job.refusedAt > (latest.get(job.kind)?.refusedAt ?? 0)) latest.set(job.kind, job)
  const limited = [...latest.values()].filter(
    ({ refusal, refusedAt }) => refusal.startsWith('concurrency limit') && now - refusedAt < CONCURRENCY_LIMIT_TTL_MS,
  )
  return new Set(limited.map(({ kind }) => kind))
}
