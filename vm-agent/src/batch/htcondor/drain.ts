import type { DrainDeps } from '../batch-system.ts'
import { type BatchJobs, createBatchJobs, createStopwatch } from '../drain-service.ts'

/** Dependencies of `createCondorJobs`. */
export interface CondorJobsDeps extends Pick<DrainDeps, 'clock' | 'log' | 'run' | 'isDraining' | 'changed'> {
  /** Whether a process with this name is running. */
  isRunning(program: string): Promise<boolean>
}

/** How long a drain waits for HTCondor to shut down while no job is running. */
const SHUTDOWN_TIMEOUT_MS = 300_000

/**
 * Drains the local HTCondor worker by shutting down its startd peacefully. `condor_drain` is not used because it kills
 * running jobs immediately unless the pool is configured otherwise.
 */
export function createCondorJobs({ log, run, isRunning, ...deps }: CondorJobsDeps): BatchJobs {
  /** Whether `condor_off` has been sent. */
  let isOff = false
  /** Whether the whole service was stopped, because it ignored `condor_off`. */
  let isStopped = false
  const idleMs = createStopwatch(deps.clock)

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
        idleMs(false)
        if (isStopped) isStopped = !(await runCommand(['systemctl', 'start', 'condor'], signal))
        if (isOff) isOff = !(await runCommand(['condor_on', '-daemon', 'startd'], signal))
        return !isOff
      }
      const hasJobs = await isRunning('condor_starter')
      if (!(await isRunning('condor_master'))) return !hasJobs
      if (idleMs(!hasJobs) >= SHUTDOWN_TIMEOUT_MS) {
        isStopped = await runCommand(['systemctl', 'stop', '--no-block', 'condor'], signal)
        return true
      }
      // Send it even if the startd is not running right now: it may be about to restart.
      if (!isOff) isOff = await runCommand(['condor_off', '-peaceful', '-daemon', 'startd'], signal)
      return isOff && !hasJobs && !(await isRunning('condor_startd'))
    },
  })
}
