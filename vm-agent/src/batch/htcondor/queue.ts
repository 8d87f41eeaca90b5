import { MAX_WAITING } from '@muster/clusters/autoscaler/queue-report.ts'
import type { BatchQueue, QueueDeps } from '../batch-system.ts'
import { ENDED_OPTIONS, withEndedJobs, withoutPredecessors } from '../ended-jobs.ts'
import { createJobDescriber } from '../job-details.ts'
import { createJobLister } from '../job-lister.ts'
import { withSkipped } from '../waiting-jobs.ts'
import { createWorkerProbes, withProbeResults } from '../worker-probes.ts'
import { condorEnded, decodeCondorEnded } from './parse-history.ts'
import {
  CONDOR_JOB_COMMANDS,
  CONDOR_LISTED_JOBS,
  CONDOR_MACHINES,
  condorAddresses,
  condorTargets,
} from './parse-jobs-and-slots.ts'
import { decodeCondorQueue, INITIAL_CONDOR_STATE } from './queue-report.ts'
import { removeCondorMachines } from './remove-machines.ts'

/** Creates the head's access to HTCondor. */
export function createCondorQueue(deps: QueueDeps): BatchQueue {
  const { clock, run } = deps
  const probeWorkers = createWorkerProbes('condor_startd', deps)
  const decodeEnded = withoutPredecessors(decodeCondorEnded)
  const lister = createJobLister(deps, CONDOR_JOB_COMMANDS)
  let memory = INITIAL_CONDOR_STATE
  return {
    async read(_demand, signal) {
      const { text: jobs, skipped } = await lister.list(signal)
      const machines = await run(CONDOR_MACHINES, signal)
      const snapshot = decodeCondorQueue({ machines, jobs }, memory, clock.now())
      memory = snapshot.memory
      if (snapshot.report.waiting.length === MAX_WAITING) lister.splitByUser()
      const ended = decodeEnded(await run(condorEnded(clock.now()), signal, ENDED_OPTIONS), snapshot.report)
      const targets = condorTargets(machines)
      const report = withProbeResults(snapshot.report, targets, await probeWorkers(targets, signal))
      return { ...withEndedJobs(withSkipped(report, skipped), ended), awaited: condorAddresses(machines, jobs) }
    },
    describe: createJobDescriber(deps, CONDOR_LISTED_JOBS),
    removeMachines: (addresses, signal) => removeCondorMachines(run, addresses, signal),
  }
}
