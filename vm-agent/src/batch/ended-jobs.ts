import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import type { QueueProgramOptions } from './queue-program.ts'

/** Jobs that recently finished on one machine. */
interface EndedJobs {
  readonly ended: number
  /** Those that failed within seconds, and for which the machine is to blame. */
  readonly failed: number
}

/** Keyed by machine name. */
export type EndedByMachine = ReadonlyMap<string, EndedJobs>

/** A job that fails within this time counts as an immediate failure. */
export const IMMEDIATE_FAILURE_SECONDS = 30

/** Options for listing finished jobs. They are only a sample of each machine's health, so part of the list will do. */
export const ENDED_OPTIONS: QueueProgramOptions = { onPartial: () => undefined }

/** Adds the counts of finished jobs to the machines in a report. */
export function withEndedJobs(report: QueueReport, jobs: EndedByMachine): QueueReport {
  return { ...report, machines: report.machines.map((machine) => ({ ...machine, ...jobs.get(machine.name ?? '') })) }
}

/** One finished job. */
export interface EndedJob {
  readonly machine: string
  readonly user: string
  /** `lost`: the batch system says that the machine failed. `failed`: the job failed within seconds. */
  readonly outcome: 'ran' | 'failed' | 'lost'
}

/** Number of users whose jobs must fail on a machine, and only there, before the machine is blamed. */
const MIN_AFFECTED_USERS = 2

/**
 * Counts finished jobs per machine, one job per line. Lines for which `read` returns no machine are skipped.
 *
 * A failing job is almost always its author's mistake. So it counts against its machine only if the jobs of several
 * users fail there, while all their jobs elsewhere run.
 */
export function countJobs(text: string, read: (line: string) => EndedJob): EndedByMachine {
  const jobs = text
    .split('\n')
    .map(read)
    .filter(({ machine }) => machine !== '')
  const affectedUsers = new Map<string, Set<string>>()
  for (const [user, own] of Map.groupBy(jobs, (job) => job.user)) {
    const [machine, ...others] = new Set(own.filter(({ outcome }) => outcome === 'failed').map((job) => job.machine))
    if (machine === undefined || others.length > 0) continue
    if (own.some((job) => job.outcome === 'ran' && job.machine !== machine))
      affectedUsers.getOrInsert(machine, new Set()).add(user)
  }
  return new Map(
    Array.from(
      Map.groupBy(jobs, (job) => job.machine),
      ([machine, ended]) => {
        const isBlamed = (affectedUsers.get(machine)?.size ?? 0) >= MIN_AFFECTED_USERS
        const failed = ended.filter(({ outcome }) => outcome === 'lost' || (isBlamed && outcome === 'failed'))
        return [machine, { ended: ended.length, failed: failed.length }]
      },
    ),
  )
}

/**
 * Wraps a parser of finished jobs, so that a machine does not answer for its predecessor of the same name. A job is a
 * predecessor's if it was ever listed while no machine had that name. Each line must contain its job's ID.
 */
export function withoutPredecessors(
  decode: (text: string) => EndedByMachine,
): (text: string, report: Pick<QueueReport, 'machines'>) => EndedByMachine {
  let former: ReadonlySet<string> = new Set()
  return (text, { machines }) => {
    const names = new Set(machines.map(({ name }) => name))
    const lines = text.split('\n')
    const ofAbsent = new Set(
      lines.filter(
        (line) =>
          !decode(line)
            .keys()
            .some((name) => names.has(name)),
      ),
    )
    former = new Set(lines.filter((line) => former.has(line) || ofAbsent.has(line)))
    return decode(lines.filter((line) => ofAbsent.has(line) || !former.has(line)).join('\n'))
  }
}

/** A finished job of `muster run`. */
export interface EndedRun {
  readonly machine: string | undefined
  /** Epoch milliseconds. */
  readonly endedAt: number
  readonly hasGpus: boolean
}

/** Creates a function that adds `lastRunAt` from a list of finished jobs. It remembers runs for longer than they are listed. */
export function createRunTracker(
  decode: (line: string) => EndedRun | undefined,
): (report: QueueReport, text: string) => QueueReport {
  let previous: ReadonlyMap<string | undefined, { readonly lastRunAt?: number }> = new Map()
  return (report, text) => {
    const machines = new Map(
      report.machines.map((machine) => {
        const { lastRunAt } = previous.get(machine.name) ?? {}
        return [machine.name, { ...machine, ...(lastRunAt !== undefined && { lastRunAt }) }]
      }),
    )
    for (const run of text.split('\n').flatMap((line) => decode(line) ?? [])) {
      const machine = machines.get(run.machine)
      if (machine === undefined || !(run.endedAt > (machine.lastRunAt ?? 0))) continue
      // Jobs without GPUs must not keep a GPU worker running.
      if (machine.gpus === undefined || run.hasGpus) machine.lastRunAt = run.endedAt
    }
    previous = machines
    return { ...report, machines: [...machines.values()] }
  }
}
