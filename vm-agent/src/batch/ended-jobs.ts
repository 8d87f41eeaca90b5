import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import type { QueueProgramOptions } from './queue-program.ts'

/** Jobs that recently finished on one machine. */
interface EndedJobs {
  readonly ended: number
  /** Those that failed within seconds. */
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

/** Counts finished jobs per machine, one job per line. Lines for which `read` returns no machine are skipped. */
export function countJobs(
  text: string,
  read: (line: string) => { readonly machine: string; readonly hasFailed: boolean },
): EndedByMachine {
  const jobs = new Map<string, EndedJobs>()
  for (const line of text.split('\n')) {
    const { machine, hasFailed } = read(line)
    if (machine === '') continue
    const { ended, failed } = jobs.get(machine) ?? { ended: 0, failed: 0 }
    jobs.set(machine, { ended: ended + 1, failed: failed + (hasFailed ? 1 : 0) })
  }
  return jobs
}
