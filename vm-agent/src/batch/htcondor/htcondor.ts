import { runningPrograms } from '../../machine/running-programs.ts'
import type { BatchSystem } from '../batch-system.ts'
import { createCondorJobs } from './drain.ts'

/** HTCondor, controlled through its `condor_*` tools. */
export const htcondor: BatchSystem = {
  openQueue: async (deps) => (await import('./queue.ts')).createCondorQueue(deps),
  createDrain: (deps) =>
    createCondorJobs({
      ...deps,
      isRunning: async (program) => deps.root === '/' && (await runningPrograms()).includes(program),
    }),
  jobProcess: 'condor_starter',
}
