import { describe, expect, test } from 'vitest'
import { endOf, parseStatus } from '../../src/jobs/cluster/job-status.ts'
import { createRun, RUN } from './worker.ts'

describe('the batch script', { tags: ['python3'] }, () => {
  test.each([
    ['job', 'slurm', './job.sh "$PWD"'],
    ['task', 'slurm', 'SLURM_ARRAY_TASK_ID=1 ./job.sh "$PWD"'],
    ['job', 'htcondor', 'bash start.sh'],
    ['task', 'htcondor', 'bash start.sh 1'],
  ] as const)('a %s on %s runs although the profile starts another shell', (kind, batch, start) => {
    const { write, read, shell } = createRun('echo $FIRST $SECOND >out', batch)
    write({ '.bash_profile': 'export FIRST=1; exec sh -l', '.profile': 'export SECOND=2' })
    if (kind === 'task') write({ [`${RUN}/values`]: '1 a a\0' })
    expect(shell(start).status).toBe(0)
    expect(read('out')).toBe('1 2\n')
  })

  test('a job runs, with a warning, although the profile exits', () => {
    const { write, shell } = createRun('exit 3')
    write({ '.profile': 'exit 0' })
    expect(shell('./job.sh "$PWD"')).toMatchObject({ status: 3, stderr: expect.stringContaining('profile exits') })
  })

  test('a job gets all that the profile sets', () => {
    const { root, write, shell } = createRun('echo "$TEXT|$GONE|$(module)|$(umask)|$(ulimit -n)|$(own)|$MUSTER_CACHE"')
    write({ 'site/own': '#!/bin/sh\necho found' }, 0o755)
    write({
      '.profile': `export TEXT='a "$b"\nc' MUSTER_SCRATCH=~ PATH=~/site:$PATH
        unset GONE; module() { echo loaded; }; export -f module; umask 027; ulimit -n 99; cd /`,
    })
    expect(shell('unset MUSTER_SCRATCH; GONE=1 ./job.sh "$PWD"').stdout).toContain(
      `a "$b"\nc||loaded|0027|99|found|${root}/muster-${process.getuid?.()}\n`,
    )
  })

  test.each(['slurm', 'htcondor'] as const)(
    'without an exit code, a job that %s calls completed has failed',
    (batch) => {
      const { write, shell } = createRun('true', batch)
      write({ 'bin/squeue': '#!/bin/sh\necho "COMPLETED|worker|None|$PWD"', 'bin/condor_q': '#!/bin/sh' }, 0o755)
      write({
        [`${RUN}/events`]: '005 (007.000.000) Job terminated.\n\t(1) Normal termination (return value 0)\n...\n',
      })
      const { stdout } = shell('. ./common.sh; . ./batch.sh; . ./head.sh; status')
      expect(endOf(parseStatus(stdout.trim()))).toMatchObject({
        exitCode: 1,
        message: expect.stringContaining('may not have run'),
      })
    },
  )
})
