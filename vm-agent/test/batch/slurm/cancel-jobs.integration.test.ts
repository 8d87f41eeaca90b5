import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { CANCEL_JOBS } from '../../../src/batch/slurm/slurm.ts'

const SCHEDULED = [2, 4].map((id) => `JobId=${id} JobName=x CronJob=Yes CrontabSpec="0 3 * * *" `).join('\n')

test.each([
  [
    'keeps the entries of scrontab',
    `echo '${SCHEDULED}'`,
    'scancel --state=PENDING 1 12|scancel --state=RUNNING 3|scontrol requeue 4|',
  ],
  ['cancels all others', 'echo JobId=1', 'scancel --state=PENDING 1 12 2|scancel --state=RUNNING 3 4|'],
  ['cancels nothing while it cannot tell them apart', 'false', ''],
])('the end of a cluster %s', (_, showJobs, expected) => {
  const stubs = `scontrol() { ${showJobs}; }
    squeue() { case $3 in *PENDING) printf '1\\n2\\n12\\n' ;; *RUNNING*) printf '3\\n4\\n' ;; esac; }
    xargs() { while [[ $1 != s* ]]; do shift; done; ids=$(cat); [ -z "$ids" ] || printf '%s|' "$* $(echo $ids)"; }`
  expect(spawnSync('bash', ['-c', `${stubs}\n${CANCEL_JOBS}`], { encoding: 'utf8' }).stdout).toBe(expected)
})
