import type { BatchQueue, QueueDeps } from '../batch-system.ts'
import { withEndedJobs } from '../ended-jobs.ts'
import { createWorkerProbes, withProbeResults } from '../worker-probes.ts'
import { condorEnded, decodeCondorEnded } from './parse-history.ts'
import { CONDOR_JOBS, CONDOR_MACHINES, condorAddresses, condorTargets } from './parse-jobs-and-slots.ts'
import { decodeCondorQueue, INITIAL_CONDOR_STATE } from './queue-report.ts'
import { removeCondorMachines } from './remove-machines.ts'

/** Creates the head's access to HTCondor. */
export function createCondorQueue(deps: QueueDeps): BatchQueue {
  const { clock, run } = deps
  const probeWorkers = createWorkerProbes('condor_startd', deps)
  let memory = INITIAL_CONDOR_STATE
  return {
    async read(_demand, signal) {
      const jobs = await run(CONDOR_JOBS, signal)
      const machines = await run(CONDOR_MACHINES, signal)
      const snapshot = decodeCondorQueue({ machines, jobs }, memory, clock.now())
      memory = snapshot.memory
      const ended = decodeCondorEnded(await run(condorEnded(clock.now()), signal))
      const targets = condorTargets(machines)
      const report = withProbeResults(snapshot.report, targets, await probeWorkers(targets, signal))
      return { ...withEndedJobs(report, ended), awaited: condorAddresses(machines, jobs) }
    },
    removeMachines: (addresses, signal) => removeCondorMachines(run, addresses, signal),
  }
}
