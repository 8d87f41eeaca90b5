import { chmodSync, chownSync, existsSync, mkdirSync, renameSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { createRun, RUN, START } from './worker.ts'

const UID = process.getuid?.()

/** Runs the first task of a sweep, and returns the next worker, whose own choice would be another disk. */
function startOnFirstWorker(batch: 'slurm' | 'htcondor' = 'slurm') {
  const run = createRun('echo "$MUSTER_CACHE" >out-$MUSTER_TASK', batch)
  const { root, addTasks, shell } = run
  addTasks(['a', 'b'], { turn_seconds: 0 })
  const task = START[batch]
  mkdirSync(join(root, 'disk'), 0o755)
  expect(shell(`MUSTER_SCRATCH=~/disk ${task(1)}`).status).toBe(0)
  return { ...run, cache: join(root, `disk/muster-${UID}`), runNextTask: () => shell(task(2)).status }
}

function replaceWithLink(folder: string): void {
  renameSync(folder, `${folder}.planted`)
  symlinkSync(`${folder}.planted`, folder)
}

describe('the batch script', { tags: ['python3'] }, () => {
  test.each(['slurm', 'htcondor'] as const)("all tasks on %s use the first one's path", (batch) => {
    const { read, cache, runNextTask } = startOnFirstWorker(batch)
    expect(runNextTask()).toBe(0)
    expect(read('out-b')).toBe(`${cache}\n`)
  })

  test.each<[string, (cache: string) => void]>([
    ['is a link', replaceWithLink],
    ['other users can write', (cache) => chmodSync(cache, 0o777)],
    ['other users can replace', (cache) => chmodSync(dirname(cache), 0o777)],
  ])('a task does not start where that path is not private: %s', (problem, plant) => {
    const { root, read, cache, runNextTask } = startOnFirstWorker()
    plant(cache)
    expect(runNextTask()).toBe(125)
    expect(read(`${RUN}/setup`)).toContain(problem)
    expect(existsSync(join(root, 'out-b'))).toBe(false)
  })

  test.each(['.', '..'])('as root: another owner of %s is named', { tags: ['root'] }, (path) => {
    const { read, cache, runNextTask } = startOnFirstWorker()
    chownSync(join(cache, path), 54_321, 0)
    expect(runNextTask()).toBe(125)
    expect(read(`${RUN}/setup`)).toContain('belongs to 54321')
  })

  test('a job does not start from a folder outside the home that has been replaced', () => {
    const { root, shell } = createRun('true')
    const start = () => shell(`HOME=${root}/bin bash program/shell/job.sh ${root}/${RUN} job`)
    expect(start().stderr).not.toContain('no longer yours')
    replaceWithLink(join(root, 'muster-runs'))
    expect(start()).toMatchObject({ status: 125, stderr: expect.stringContaining('no longer yours') })
  })

  test('a job on two workers does not start if the path is not private on the second', () => {
    const { root, write, read, shell } = createRun('touch out')
    const srun = `#!/bin/bash -e
      while [[ $1 == -* ]]; do shift; done
      "$@"
      chmod 777 ~/muster-$UID
      mkdir -m 700 ~/other
      MUSTER_SCRATCH=~/other "$@"`
    write({ 'bin/srun': srun, '.profile': 'PATH=~/bin:$PATH' }, 0o755)
    expect(shell(`SLURM_JOB_NUM_NODES=2 ${START.slurm()}`).status).toBe(125)
    expect(read(`${RUN}/setup`)).toContain('other users can write')
    expect(existsSync(join(root, 'out'))).toBe(false)
  })
})
