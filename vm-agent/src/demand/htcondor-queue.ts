import type { QueueReport, WaitingJobs } from '@muster/clusters/autoscaler/queue-report.ts'
import { type CondorJob, decodeCondorJobs, decodeCondorMachines } from './htcondor-pool.ts'
import { NOTHING_REFUSED, nextRefusals, type RefusalMemory } from './htcondor-refusals.ts'
import { sumUse, type Unexplained, withUseOfJobs } from './used-slots.ts'
import { sumWaiting } from './waiting-jobs.ts'

/** Universes whose jobs run on workers: vanilla, Java, parallel, virtual machines. Others run on the head, or in other queues. */
const ON_WORKERS: ReadonlySet<number> = new Set([5, 10, 11, 13])
/** An older word about a limit says nothing: HTCondor looks at no job while it has no machines. */
const LIMIT_LIFE_MS = 300_000

/** What the programs have printed. */
export interface CondorTexts {
  readonly jobs: string
  readonly machines: string
}

/** What one look leaves for the next. */
export interface CondorMemory {
  readonly refusals: RefusalMemory
  /** See `withUseOfJobs`. */
  readonly unexplained: Unexplained
}

export const FIRST_CONDOR_LOOK: CondorMemory = { refusals: NOTHING_REFUSED, unexplained: new Map() }

/**
 * Reads one look at an HTCondor pool.
 *
 * @param memory - of the look before
 * @param now - epoch milliseconds
 */
export function decodeCondorQueue(
  texts: CondorTexts,
  memory: CondorMemory,
  now: number,
): { readonly report: QueueReport; readonly memory: CondorMemory } {
  const jobs = decodeCondorJobs(texts.jobs).filter(({ universe }) => ON_WORKERS.has(universe))
  const running = sumUse(jobs.filter(({ isRunning }) => isRunning).flatMap(sharesOf))
  const { machines, unexplained } = withUseOfJobs(decodeCondorMachines(texts.machines), running, memory.unexplained)
  // One that has just been given to a job is not empty.
  const settled = [...machines].flatMap(([host, machine]) => (unexplained.has(host) ? [] : machine))
  const refusals = nextRefusals(memory.refusals, { jobs, machines: settled, now })
  const limited = limitedKinds(jobs, now)
  const waiting: WaitingJobs[] = []
  let unfit = 0
  for (const [cluster, own] of Map.groupBy(jobs, (job) => job.cluster)) {
    const ready = own.filter((job) => !job.isRunning && job.beginsAt <= now && !limited.has(job.kind))
    for (const [index, job] of ready.entries()) {
      const count = job.machines + (index === 0 ? soonToCome(job, own.length) : 0)
      if (refusals.unfit.has(cluster)) unfit += count
      else waiting.push({ slots: job.slots, jobs: count, memoryMiB: job.memoryMiB })
    }
  }
  const report = { waiting: sumWaiting(waiting), machines: [...machines.values()], unfit }
  return { report, memory: { refusals, unexplained } }
}

function sharesOf({ hosts, slots, memoryMiB }: CondorJob) {
  return hosts.map((host) => [host, { usedSlots: slots, usedMemoryMiB: memoryMiB }] as const)
}

/** A factory with `max_idle` shows a few of its jobs only, and adds others as soon as these run. */
function soonToCome({ toCome, limit }: CondorJob, present: number): number {
  return Math.max(0, Math.min(toCome, limit - present))
}

/** Jobs that wait for a license or the like: machines are no help. */
function limitedKinds(jobs: readonly CondorJob[], now: number): ReadonlySet<number> {
  const latest = new Map<number, CondorJob>()
  for (const job of jobs) if (job.refusedAt > (latest.get(job.kind)?.refusedAt ?? 0)) latest.set(job.kind, job)
  const limited = [...latest.values()].filter(
    ({ refusal, refusedAt }) => refusal.startsWith('concurrency limit') && now - refusedAt < LIMIT_LIFE_MS,
  )
  return new Set(limited.map(({ kind }) => kind))
}
