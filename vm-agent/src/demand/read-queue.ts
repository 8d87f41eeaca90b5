import { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { parseJson } from '@muster/protocol/encoding/json.ts'
import type { Demand } from '@muster/protocol/wire/clusters.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Value } from 'typebox/value'
import { condorEnded, decodeCondorEnded, decodeSlurmEnded, SLURM_ENDED, withEndedJobs } from './ended-jobs.ts'
import { CONDOR_JOBS, CONDOR_MACHINES, condorAddresses } from './htcondor-pool.ts'
import { decodeCondorQueue, FIRST_CONDOR_LOOK } from './htcondor-queue.ts'
import { QueueError, type RunQueueProgram } from './queue-program.ts'
import { decodeSlurmQueue, SLURM_ENVIRONMENT, SLURM_JOBS, SLURM_NODES, slurmAddresses } from './slurm-queue.ts'
import type { Unexplained } from './used-slots.ts'

/** A report, and what else was seen with it. */
export interface QueueLook extends QueueReport {
  /** Addresses of all machines that the queue waits for, if it can be told that some are gone. */
  readonly awaited?: readonly string[]
}

/** Looks at a queue once. @throws {QueueError} */
export type ReadQueue = (demand: Demand, signal: AbortSignal) => Promise<QueueLook>

/** Reads queues with the programs of this machine. */
export function createQueueReader(clock: Clock, run: RunQueueProgram): ReadQueue {
  let unexplained: Unexplained = new Map()
  let memory = FIRST_CONDOR_LOOK
  return async ({ source, command }, signal) => {
    if (source === 'slurm') {
      // Jobs first: then the list of machines has all that they run on.
      const jobs = await run(SLURM_JOBS, signal, { environment: SLURM_ENVIRONMENT })
      const nodes = await run(SLURM_NODES, signal)
      const look = decodeSlurmQueue(jobs, nodes, unexplained)
      unexplained = look.unexplained
      const ended = decodeSlurmEnded(await run(SLURM_ENDED, signal))
      return { ...withEndedJobs(look.report, ended), awaited: slurmAddresses(nodes) }
    }
    if (source === 'htcondor') {
      const jobs = await run(CONDOR_JOBS, signal)
      const machines = await run(CONDOR_MACHINES, signal)
      const look = decodeCondorQueue({ machines, jobs }, memory, clock.now())
      memory = look.memory
      const ended = decodeCondorEnded(await run(condorEnded(clock.now()), signal))
      return { ...withEndedJobs(look.report, ended), awaited: condorAddresses(machines, jobs) }
    }
    if (command !== undefined) return decodeReport(command[0] ?? '', await run(command, signal))
    throw new QueueError('no-queue', `This version cannot read the queue of "${source}"`, {
      hint: 'Write demand: { source: command, command: [PROGRAM] }, with a program that prints the queue as JSON.',
    })
  }
}

function decodeReport(program: string, text: string): QueueReport {
  const report = parseJson(text)
  if (Value.Check(QueueReport, report)) return report
  const [first] = report === undefined ? [] : Value.Errors(QueueReport, report)
  const where = first === undefined ? 'it is not JSON' : `${first.instancePath || 'it'} ${first.message}`
  throw new QueueError('bad-report', `What ${program} prints is not a queue report: ${where}`, {
    hint: 'See "Workers that follow the queue" in the guide for its format.',
  })
}
