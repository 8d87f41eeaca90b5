import { existsSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { runningPrograms } from '../machine/running-programs.ts'
import type { CondorJobsDeps } from './htcondor-jobs.ts'
import { DRAIN_PROGRAM, type ProgramJobsDeps } from './program-jobs.ts'
import type { SlurmJobsDeps } from './slurm-jobs.ts'

const SLURM_CONFIG = '/etc/slurm/slurm.conf'
/** Longer than the tools wait for a head that is away. */
const TOOL_LIMIT_MS = 30_000

/**
 * The batch queues of the running machine. One that is a folder of another machine has neither Slurm nor HTCondor: their tools
 * would ask for the other. Its drain program would run outside of the folder, as only machines of a cloud may have it.
 *
 * @param isAssigned - whether a cloud agent looks after this machine
 */
export function installedQueues(
  root: string,
  clock: Clock,
  isAssigned: () => boolean,
): Pick<SlurmJobsDeps, 'nodeName' | 'run'> & Pick<CondorJobsDeps, 'isRunning'> & Pick<ProgramJobsDeps, 'drainProgram'> {
  const program = join(root, DRAIN_PROGRAM)
  return {
    async nodeName() {
      const isThere = root === '/' && existsSync(SLURM_CONFIG)
      return isThere ? hostname().split('.')[0] : undefined
    },
    drainProgram: () => ((root === '/' || isAssigned()) && existsSync(program) ? program : undefined),
    isRunning: async (program) => root === '/' && (await runningPrograms()).includes(program),
    async run(argv, signal) {
      const env = { PATH: SYSTEM_PATH, LC_ALL: 'C' }
      const { exitCode, output } = await runProgram({ argv, env, clock, timeoutMs: TOOL_LIMIT_MS, signal })
      signal.throwIfAborted()
      return exitCode === 0 ? new TextDecoder().decode(output) : undefined
    },
  }
}
