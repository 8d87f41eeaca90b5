import type { Job } from '../../simulation/scaling/engine/simulated-cluster.ts'
import type { LoggedMachine } from './machine-log.ts'

/** A job's own report. Times are in epoch milliseconds. */
export interface JobReport {
  readonly kind: 'begun' | 'done'
  /** In the trace, from 0. */
  readonly job: number
  readonly machine: string
  readonly at: number
}

/** What became of the jobs of a trace, and which machines it took. */
export interface TraceOutcome {
  readonly jobs: number
  /** From the submission of a job until it begins, in seconds. */
  readonly meanWait: number
  readonly longestWait: number
  /** Jobs that never finished. */
  readonly lost: number
  /** Jobs that have begun more than once. */
  readonly repeated: number
  readonly machines: number
  /** Machines on which no job has begun. */
  readonly neverUsed: number
  /** From the creation of each machine until its end. */
  readonly machineSeconds: number
}

/** @param startedAt - start of the trace, in epoch milliseconds @param machines - all workers used, already deleted */
export function outcomeOf(
  trace: readonly Job[],
  startedAt: number,
  reports: readonly JobReport[],
  machines: readonly LoggedMachine[],
): TraceOutcome {
  const begun = reports.filter(({ kind }) => kind === 'begun')
  const done = new Set(reports.flatMap(({ kind, job }) => (kind === 'done' ? [job] : [])))
  const waits = trace.flatMap(({ submittedAt }, job) => {
    const first = begun.find((report) => report.job === job)
    return first === undefined ? [] : [(first.at - startedAt - submittedAt) / 1000]
  })
  const locations = new Set(begun.map(({ job, machine }) => `${job} ${machine}`))
  return {
    jobs: trace.length,
    meanWait: sum(waits) / waits.length,
    longestWait: Math.max(...waits),
    lost: trace.length - done.size,
    repeated: locations.size - waits.length,
    machines: machines.length,
    neverUsed: machines.filter((machine) => !begun.some((report) => isOn(machine, report))).length,
    machineSeconds: sum(machines.map(({ createdAt, deletedAt = createdAt }) => deletedAt - createdAt)) / 1000,
  }
}

/** Another machine may have had the same name. */
function isOn({ name, createdAt, deletedAt = Infinity }: LoggedMachine, { machine, at }: JobReport): boolean {
  return machine === name && at >= createdAt && at <= deletedAt
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((all, one) => all + one, 0)
}
