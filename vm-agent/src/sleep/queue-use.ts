import { parseArray } from '@muster/clusters/queue/job-arrays.ts'
import { CONDOR_ACTIVE, parseCondorJobStatus, parseSlurmJobState } from '@muster/clusters/queue/job-states.ts'
import { needOf, parsePendingReason } from '@muster/clusters/queue/pending-reasons.ts'

/** The commands whose output `findQueueUse` takes. */
export const QUEUE_USE_COMMANDS = {
  slurm: ['env', 'SLURM_BITSTR_LEN=0', 'squeue', '--noheader', '--all', '--format=%T|%i|%64E|%r'],
  htcondor: ['condor_q', '-allusers', '-constraint', CONDOR_ACTIVE, '-autoformat', 'JobStatus'],
} as const

/** `worker`: it waits for one. `none`: it starts only after other jobs, which count themselves, or after a login. */
type JobUse = 'work' | 'worker' | 'scheduled' | 'none'

/**
 * Finds out whether the jobs need the head: `work` for now, and `scheduled` for later. What is not recognized is work.
 * @param stuckJobs - how many jobs the autoscaler has found to wait for a worker in vain
 */
export function findQueueUse(slurm: string, htcondor: string, stuckJobs: number): 'work' | 'scheduled' | undefined {
  const counts = { work: 0, worker: 0, scheduled: 0, none: 0 }
  for (const line of slurm.match(/^(?!squeue: )\S.*/gm) ?? []) {
    const [state = '', id = '', dependency = '', reason = ''] = line.split('|')
    counts[useOfSlurmJob(state, dependency, reason)] += parseArray(id).tasks
  }
  for (const status of htcondor.match(/\S+/g) ?? [])
    counts[parseCondorJobStatus(Number(status)) === 'pending' ? 'worker' : 'work'] += 1
  if (counts.work > 0 || counts.worker > stuckJobs) return 'work'
  return counts.scheduled > 0 ? 'scheduled' : undefined
}

function useOfSlurmJob(state: string, dependency: string, reason: string): JobUse {
  const phase = parseSlurmJobState(state)
  if (phase !== 'pending') return phase === 'inactive' ? 'none' : 'work'
  const cause = parsePendingReason(reason)
  const need = needOf(cause) ?? 'worker'
  // `after:JOB+MINUTES` can outlast that job.
  if (need === 'time' || (cause === 'dependency' && dependency.includes('+'))) return 'scheduled'
  return need === 'worker' ? 'worker' : 'none'
}
