import { countJobs, type EndedByMachine, type EndedRun, IMMEDIATE_FAILURE_SECONDS } from '../ended-jobs.ts'
import { decodeJobGpus, JOB_GPU_FIELDS } from './gres.ts'
import { decodeHostlist } from './hostlist.ts'

/** The comment of the jobs that `muster run` submits. A sweep adds a colon and its demand. */
const RUN_COMMENT = 'muster-run'

/** Command that lists finished jobs. Slurm keeps them for five minutes. */
export const SLURM_ENDED = [
  ...['squeue', '--noheader', '--all', '--states=COMPLETED,FAILED,TIMEOUT,OUT_OF_MEMORY,NODE_FAIL,CANCELLED'],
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

/** Parses a line of `SLURM_ENDED` for `createRunTracker`. */
export function decodeSlurmRun(line: string): EndedRun | undefined {
  const [, , nodes = '', , , end, gpus = '', comment] = line.split('|')
  if (comment?.trimEnd().split(':')[0] !== RUN_COMMENT) return undefined
  const hasGpus = decodeJobGpus(gpus.split(';'), 1) !== undefined
  return { machine: decodeHostlist(nodes)[0], endedAt: Number(end) * 1000, hasGpus }
}
