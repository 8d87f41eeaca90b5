import type { BatchQueue, QueueDeps } from '../batch-system.ts'
import { withEndedJobs } from '../ended-jobs.ts'
import { condorEnded, decodeCondorEnded } from './parse-history.ts'
import { CONDOR_JOBS, CONDOR_MACHINES, condorAddresses } from './parse-jobs-and-slots.ts'
import { decodeCondorQueue, INITIAL_CONDOR_STATE } from './queue-report.ts'
import { removeCondorMachines } from './remove-machines.ts'

/** Creates the head's access to HTCondor. */
export function createCondorQueue({ clock, run }: QueueDeps): BatchQueue {
  let memory = INITIAL_CONDOR_STATE
  return {
    async read(_demand, signal) {
      const jobs = await run(CONDOR_JOBS, signal)
      const machines = await run(CONDOR_MACHINES, signal)
      const snapshot = decodeCondorQueue({ machines, jobs }, memory, clock.now())
      memory = snapshot.memory
      const ended = decodeCondorEnded(await run(condorEnded(clock.now()), signal))
      return { ...withEndedJobs(snapshot.report, ended), awaited: condorAddresses(machines, jobs) }
    },
    removeMachines: (addresses, signal) => removeCondorMachines(run, addresses, signal),
  }
}
