import { parseSlurmJobState } from '@muster/clusters/queue/job-states.ts'
import type { RunQueueProgram } from '../queue-program.ts'
import { submitAs, TEST_JOB_EXPIRY_SECONDS, TEST_JOB_NAME, type TestJobStatus, type TestJobs } from '../test-job.ts'

/** Runs test jobs with Slurm. Like every job that names its workers, they launch none. */
export function createSlurmTestJobs(run: RunQueueProgram): TestJobs {
  return {
    submit({ worker, needsGpu, user }, signal) {
      const argv = [
        ...['sbatch', '--parsable', `--job-name=${TEST_JOB_NAME}`, `--nodelist=${worker}`, '--no-requeue'],
        ...['--chdir=/', '--output=/dev/null', '--mem=100M', '--time=1', `--deadline=now+${TEST_JOB_EXPIRY_SECONDS}`],
        ...(needsGpu ? ['--gres=gpu:1'] : []),
      ]
      return submitAs(run, { user, argv, input: '#!/bin/sh\n' }, signal)
    },
    async status(id, signal) {
      const format = '--Format=State:|,NodeList:|,Reason:'
      return parseStatus(await run(['squeue', '--noheader', '--all', '--states=all', `--jobs=${id}`, format], signal))
    },
    cancel: (id, signal) => run(['scancel', id], signal),
  }
}

function parseStatus(output: string): TestJobStatus {
  const [, state, worker = '', reason] = /^(\w+)\|(.*?)\|(.*?)\s*$/m.exec(output) ?? []
  if (state === undefined) return { phase: 'failed', detail: 'Slurm no longer lists it' }
  if (state === 'COMPLETED') return { phase: 'completed', worker }
  const phase = parseSlurmJobState(state)
  const detail = reason === 'None' ? state : `${state}, ${reason}`
  return { phase: phase === 'pending' ? 'pending' : phase === 'inactive' ? 'failed' : 'running', detail }
}
