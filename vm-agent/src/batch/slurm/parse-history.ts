import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { countJobs, type EndedByMachine, IMMEDIATE_FAILURE_SECONDS } from '../ended-jobs.ts'
import { decodeJobGpus, JOB_GPU_FIELDS } from './gres.ts'
import { decodeHostlist } from './hostlist.ts'

/** The comment of the jobs that `muster run` submits. */
const RUN_COMMENT = 'muster-run'

/** Command that lists finished jobs. Slurm keeps them for five minutes. */
export const SLURM_ENDED = [
  ...['squeue', '--noheader', '--all', '--states=COMPLETED,FAILED,TIMEOUT,OUT_OF_MEMORY,NODE_FAIL,CANCELLED'],
  // Users write the comment, so it is cut too short to forge a line.
  `--Format=StateCompact:|,TimeUsed:|,NodeList:|,UserID:|,JobArrayID:|,EndTime:|,${JOB_GPU_FIELDS}|,Comment:${RUN_COMMENT.length + 1}`,
  // A long list is cut off, so the latest come first.
  '--sort=-e',
] as const
/** Makes `SLURM_ENDED` print times as epoch seconds. */
export const SLURM_ENDED_ENVIRONMENT = { SLURM_TIME_FORMAT: '%s' } as const

/**
 * Parses the output of `SLURM_ENDED`. Multi-node jobs are skipped, since a failure cannot be attributed to one node.
 * So are canceled jobs.
 */
export function decodeSlurmEnded(text: string): EndedByMachine {
  return countJobs(text, (line) => {
    const [state, time = '', machine = '', user = ''] = line.split('|')
    const isShort = /^0:\d\d$/.test(time) && Number(time.slice(2)) < IMMEDIATE_FAILURE_SECONDS
    const outcome = state === 'CD' || !isShort ? 'ran' : state === 'NF' ? 'lost' : 'failed'
    return { machine: state === 'CA' || /[[,]/.test(machine) ? '' : machine, user, outcome }
  })
}

/** Creates a function that adds `lastRunAt` from the output of `SLURM_ENDED`. It remembers runs for longer than Slurm does. */
export function createRunTracker(): (report: QueueReport, text: string) => QueueReport {
  let previous: ReadonlyMap<string | undefined, { readonly lastRunAt?: number }> = new Map()
  return (report, text) => {
    const machines = new Map(
      report.machines.map((machine) => {
        const { lastRunAt } = previous.get(machine.name) ?? {}
        return [machine.name, { ...machine, ...(lastRunAt !== undefined && { lastRunAt }) }]
      }),
    )
    for (const line of text.split('\n')) {
      const [, , nodes = '', , , end, gpus = '', comment] = line.split('|')
      if (comment?.trimEnd() !== RUN_COMMENT) continue
      const [machine, endedAt] = [machines.get(decodeHostlist(nodes)[0]), Number(end) * 1000]
      if (machine === undefined || !(endedAt > (machine.lastRunAt ?? 0))) continue
      // Jobs without GPUs must not keep a GPU worker running.
      if (machine.gpus === undefined || decodeJobGpus(gpus.split(';'), 1) !== undefined) machine.lastRunAt = endedAt
    }
    previous = machines
    return { ...report, machines: [...machines.values()] }
  }
}
