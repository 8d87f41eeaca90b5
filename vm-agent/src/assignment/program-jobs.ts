import { type BatchJobs, type BatchJobsDeps, createBatchJobs } from './batch-jobs.ts'

/** Brought by the context of workers whose queue Muster does not know. */
export const DRAIN_PROGRAM = '/etc/muster/drain'

/** Dependencies of `createProgramJobs`. */
export interface ProgramJobsDeps extends Pick<BatchJobsDeps, 'clock' | 'isDraining' | 'changed'> {
  /** Its path; undefined when the machine has none. */
  drainProgram(): string | undefined
  /** Runs a program. @returns its output; undefined when it failed */
  run(argv: readonly [string, ...string[]], signal: AbortSignal): Promise<string | undefined>
}

/**
 * Jobs of any other queue. `DRAIN_PROGRAM drain` keeps new jobs away, and succeeds once none is left; `DRAIN_PROGRAM
 * resume` takes jobs again. Each is asked again until it succeeds.
 */
export function createProgramJobs({ drainProgram, run, ...deps }: ProgramJobsDeps): BatchJobs {
  return createBatchJobs({
    ...deps,
    name: 'jobs of other queues',
    async step(isDraining, signal) {
      const program = drainProgram()
      return program === undefined || (await run([program, isDraining ? 'drain' : 'resume'], signal)) !== undefined
    },
  })
}
