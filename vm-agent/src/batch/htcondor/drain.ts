import type { DrainDeps } from '../batch-system.ts'
import { type BatchJobs, createBatchJobs } from '../drain-service.ts'

/** Dependencies of `createCondorJobs`. */
export interface CondorJobsDeps extends Pick<DrainDeps, 'clock' | 'log' | 'run' | 'isDraining' | 'changed'> {
  /** Whether a process with this name is running. */
  isRunning(program: string): Promise<boolean>
}

/**
 * Drains the local HTCondor worker by shutting down its startd peacefully. `condor_drain` is not used because it kills
 * running jobs immediately unless the pool is configured otherwise.
 */
export function createCondorJobs({ log, run, isRunning, ...deps }: CondorJobsDeps): BatchJobs {
  /** Whether `condor_off` has been sent. */
  let isOff = false

  const runCommand = async (argv: readonly [string, ...string[]], signal: AbortSignal) => {
    const isDone = (await run(argv, signal)) !== undefined
    if (isDone) log.info({ command: argv[0] }, 'sent a command to HTCondor')
    return isDone
  }

  return createBatchJobs({
    ...deps,
    name: 'htcondor jobs',
    async step(isDraining, signal) {
      if (!isDraining) {
        if (isOff) isOff = !(await runCommand(['condor_on', '-daemon', 'startd'], signal))
        return !isOff
      }
      if (!(await isRunning('condor_master'))) return true
      // Send it even if the startd is not running right now: it may be about to restart.
      if (!isOff) isOff = await runCommand(['condor_off', '-peaceful', '-daemon', 'startd'], signal)
      return isOff && !(await isRunning('condor_startd'))
    },
  })
}
