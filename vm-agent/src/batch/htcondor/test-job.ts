import { parseCondorJobStatus } from '@muster/clusters/queue/job-states.ts'
import type { RunQueueProgram } from '../queue-program.ts'
import { submitAs, TEST_JOB_EXPIRY_SECONDS, TEST_JOB_NAME, type TestJobStatus, type TestJobs } from '../test-job.ts'
import { machineOf } from './parse-history.ts'
import { TEST_JOB_ATTRIBUTE } from './parse-jobs-and-slots.ts'

const COLUMNS = [
  ...['-autoformat:t', 'JobStatus', 'ExitCode', 'LastRemoteHost ?: ""'],
  'HoldReason ?: (RemoveReason ?: (LastRejMatchReason ?: ""))',
]
/** The latest jobs come first in the history. */
const HISTORY_LIMITS = ['-match', '1', '-scanlimit', '10000']

/** Runs test jobs with HTCondor. */
export function createCondorTestJobs(run: RunQueueProgram): TestJobs {
  return {
    async submit({ worker, needsGpu, user }, signal) {
      // HTCondor refuses root's jobs.
      if (user === undefined) return undefined
      const input = `executable = /bin/true
transfer_executable = false
initialdir = /
batch_name = ${TEST_JOB_NAME}
request_memory = 100
request_disk = 1024
${needsGpu ? 'request_gpus = 1' : ''}
requirements = split(Machine, ".")[0] == "${worker}"
periodic_remove = time() - QDate > ${TEST_JOB_EXPIRY_SECONDS}
+${TEST_JOB_ATTRIBUTE} = true
queue
`
      return await submitAs(run, { user, argv: ['condor_submit', '-terse', '-'], input }, signal)
    },
    async status(id, signal) {
      const queued = await run(['condor_q', id, ...COLUMNS], signal)
      return parseStatus(queued || (await run(['condor_history', id, ...HISTORY_LIMITS, ...COLUMNS], signal)))
    },
    cancel: (id, signal) => run(['condor_rm', id], signal),
  }
}

function parseStatus(output: string): TestJobStatus {
  const [, status, exitCode, slot = '', reason] = /^(\d+)\t(.*?)\t(.*?)\t(.*?)\s*$/m.exec(output) ?? []
  if (status === undefined) return { phase: 'failed', detail: 'HTCondor no longer lists it' }
  const phase = parseCondorJobStatus(Number(status)) ?? 'running'
  if (phase === 'pending') return { phase, detail: reason || 'idle' }
  if (phase !== 'inactive') return { phase: 'running', detail: 'running' }
  if (exitCode === '0') return { phase: 'completed', worker: machineOf(slot) }
  return { phase: 'failed', detail: reason || `exit code ${exitCode}` }
}
