import { MAX_WAITING } from '@muster/clusters/autoscaler/queue-report.ts'
import { slotsOf } from '@muster/clusters/autoscaler/worker-shapes.ts'
import { ANY_MEMORY_MIB, type BatchQueue, type QueueDeps } from '../batch-system.ts'
import { createRunTracker, ENDED_OPTIONS, withEndedJobs, withoutPredecessors } from '../ended-jobs.ts'
import { createJobDescriber } from '../job-details.ts'
import { createJobLister } from '../job-lister.ts'
import type { RunQueueProgram } from '../queue-program.ts'
import { withSkipped } from '../waiting-jobs.ts'
import { createWorkerProbes, withProbeResults } from '../worker-probes.ts'
import { condorEnded, decodeCondorEnded, decodeCondorRun, machineOf } from './parse-history.ts'
import {
  CONDOR_JOB_COMMANDS,
  CONDOR_LISTED_JOBS,
  CONDOR_MACHINES,
  condorAddresses,
  condorTargets,
} from './parse-jobs-and-slots.ts'
import { decodeCondorQueue, INITIAL_CONDOR_STATE } from './queue-report.ts'
import { createCondorTestJobs } from './test-job.ts'
import { readCondorUsage } from './usage.ts'

/**
 * Minimum age of a job's shadow (its process on the head) before it is killed. HTCondor then starts a new shadow, which
 * needs this long to find out that the machine is gone.
 */
const SHADOW_SECONDS = 120
/** Publishes the workers' sizes for `muster run`, because HTCondor accepts a job of any size. */
const WRITE_SIZES = ['sh', '-c', 'umask 022; cat >"$0~" && mv "$0~" "$0"', '/run/muster-worker-sizes']

/** Creates the head's access to HTCondor. */
export function createCondorQueue(deps: QueueDeps): BatchQueue {
  const { clock, run } = deps
  const probeWorkers = createWorkerProbes('condor_startd', deps)
  const decodeEnded = withoutPredecessors(decodeCondorEnded)
  const lister = createJobLister(deps, CONDOR_JOB_COMMANDS)
  const withLastRuns = createRunTracker(decodeCondorRun)
  let writtenSizes = ''
  let memory = INITIAL_CONDOR_STATE
  return {
    async read(_demand, signal) {
      const { text: jobs, skipped } = await lister.list(signal)
      const machines = await run(CONDOR_MACHINES, signal)
      const snapshot = decodeCondorQueue({ machines, jobs }, memory, clock.now())
      memory = snapshot.memory
      if (snapshot.report.waiting.length === MAX_WAITING) lister.splitByUser()
      const history = await run(condorEnded(clock.now()), signal, ENDED_OPTIONS)
      const ended = decodeEnded(history, snapshot.report)
      const targets = condorTargets(machines)
      const report = withProbeResults(
        withLastRuns(snapshot.report, history),
        targets,
        await probeWorkers(targets, signal),
      )
      return { ...withEndedJobs(withSkipped(report, skipped), ended), awaited: condorAddresses(machines, jobs) }
    },
    describe: createJobDescriber(
      deps,
      { command: CONDOR_LISTED_JOBS, machinesOf: (slot) => [machineOf(slot)] },
      (signal) => readCondorUsage(deps, signal),
    ),
    testJobs: createCondorTestJobs(run),
    removeMachines: (addresses, signal) => removeCondorMachines(run, addresses, signal),
    async reconcilePlaceholders(shapes, signal) {
      const input = shapes
        .map((shape) => `${slotsOf(shape)}\t${shape.memoryMiB ?? ANY_MEMORY_MIB}\tgpu:${shape.gpus?.count ?? 0}\n`)
        .join('')
      try {
        if (input !== writtenSizes) await run(WRITE_SIZES, signal, { input })
        writtenSizes = input
      } catch (error) {
        signal.throwIfAborted()
        deps.log.debug({ err: error }, 'cannot publish the sizes of the workers; retrying')
      }
    },
  }
}

/**
 * Removes machines from an HTCondor pool and requeues their jobs. On its own, HTCondor would keep matching jobs to them
 * for 15 minutes, and wait 40 minutes for the jobs that ran there.
 * @param addresses - machines that are definitely gone; a job that was still running would run twice
 * @throws {QueueError} no-queue - the caller should retry
 */
async function removeCondorMachines(
  run: RunQueueProgram,
  addresses: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<void> {
  const written = [...addresses].filter((address) => /^[\da-f.:]+$/.test(address))
  if (written.length === 0) return
  const isThere = `"^<[[]?(${written.map(literal).join('|')})[]]?:"`
  const query = `MyType = "Query"\nTargetType = "Machine"\nRequirements = regexp(${isThere}, MyAddress)\n`
  await run(['condor_advertise', 'INVALIDATE_STARTD_ADS', '-'], signal, { input: query })
  const isLost = `JobStatus == 2 && ShadowBday < time() - ${SHADOW_SECONDS} && regexp(${isThere}, StartdIpAddr)`
  const columns = ['-autoformat', 'strcat(ClusterId, ".", ProcId)']
  const jobs = (await run(['condor_q', '-allusers', '-constraint', isLost, ...columns], signal)).match(/^\d+\.\d+$/gm)
  if (jobs === null) return
  const shadows = `^(/\\S*/)?condor_shadow( .*)? (${jobs.map(literal).join('|')}) `
  await run(['pkill', '--signal', 'KILL', '--full', shadows], signal)
}

/** Escapes text for a regular expression without backslashes, which HTCondor would interpret itself. */
function literal(text: string): string {
  return text.replaceAll('.', '[.]')
}
