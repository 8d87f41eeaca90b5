import { describe, expect, test } from 'vitest'
import { createRun, START } from './worker.ts'

describe('the batch script', { tags: ['python3'] }, () => {
  test.each([
    ['job', 'slurm', START.slurm()],
    ['task', 'slurm', START.slurm(1)],
    ['job', 'htcondor', START.htcondor()],
    ['task', 'htcondor', START.htcondor(1)],
  ] as const)('a %s on %s runs although the profile starts another shell', (kind, batch, start) => {
    const { write, read, shell, addTasks } = createRun('echo $FIRST $SECOND >out', batch)
    write({ '.bash_profile': 'export FIRST=1; exec sh -l', '.profile': 'export SECOND=2' })
    if (kind === 'task') addTasks(['a'])
    expect(shell(start).status).toBe(0)
    expect(read('out')).toBe('1 2\n')
  })

  test('a job runs, with a warning, although the profile exits', () => {
    const { write, shell } = createRun('exit 3')
    write({ '.profile': 'exit 0' })
    expect(shell(START.slurm())).toMatchObject({ status: 3, stderr: expect.stringContaining('profile exits') })
  })

  test('a job gets all that the profile sets', () => {
    const { root, write, shell } = createRun('echo "$TEXT|$GONE|$(greet)|$(umask)|$(ulimit -n)|$(own)|$MUSTER_CACHE"')
    write({ 'site/own': '#!/bin/sh\necho found' }, 0o755)
    write({
      '.profile': `export TEXT='a "$b"\nc' MUSTER_SCRATCH=~ PATH=~/site:$PATH
        unset GONE; greet() { echo loaded; }; export -f greet; umask 027; ulimit -n 99; cd /`,
    })
    expect(shell(`unset MUSTER_SCRATCH; GONE=1 ${START.slurm()}`).stdout).toContain(
      `a "$b"\nc||loaded|0027|99|found|${root}/muster-${process.getuid?.()}\n`,
    )
  })

  test('a job or a task fails if one of its scripts was refused, although its command succeeds', () => {
    const refuse = 'echo Refused. >"$MUSTER_RUN/refused-python-$MUSTER_TASK"'
    expect(createRun(refuse).shell(START.slurm())).toMatchObject({
      status: 125,
      stderr: expect.stringContaining('Refused.'),
    })
    const { addTasks, shell } = createRun(refuse)
    addTasks(['a'])
    expect(shell(`${START.slurm(1)}; ls ended`).stdout).toBe('1.125\n')
  })

  test('the command gets SIGTERM if Slurm has signaled only the batch script, and leaves no exit code', () => {
    const { shell } = createRun('trap "exit 0" TERM; kill $FIRST; while :; do sleep 0.1; done')
    expect(shell(`export FIRST=$$; exec ${START.slurm()}`).status).toBe(0)
    expect(shell('test -e exit').status).toBe(1)
  })
})
