import { globSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { createRun, RUN, START } from '@muster/jobs/test/worker.ts'
import { describe, expect, test } from 'vitest'
import { createCluster } from './cluster.ts'

/** A sweep in which each task runs its own script. */
function createSweep(scripts: Readonly<Record<string, string>>, plan: object = {}, batch?: 'htcondor') {
  const run = createRun('echo -n {} >>starts; . ./{}.sh', batch)
  run.addTasks(Object.keys(scripts), plan)
  for (const [name, text] of Object.entries(scripts)) run.write({ [`${name}.sh`]: text })
  run.write({ '.profile': 'PATH=~/bin:$PATH' })
  return { ...run, ended: () => readdirSync(join(run.root, RUN, 'ended')).toSorted() }
}

describe('a runner', { tags: ['python3'] }, () => {
  test('gives each task its own log, exit code and array variables', () => {
    const print = 'echo $SLURM_ARRAY_TASK_ID/$SLURM_ARRAY_TASK_COUNT'
    const { shell, read, ended } = createSweep({ a: `${print}; exit 3`, b: print })
    shell(START.slurm(1))
    expect([ended(), read(`${RUN}/logs/1`), read(`${RUN}/logs/2`)]).toEqual([['1.3', '2.0'], '1/2\n', '2/2\n'])
  })

  test("leaves none of a task's processes, signals or temporary files to the next", () => {
    const a = 'trap "" TERM; setsid sleep 600 & echo $! >pid; touch slot/file; kill 0'
    const { shell, ended } = createSweep({ a, b: '! kill -0 $(<pid) && [ ! -e slot/file ]' }, {}, 'htcondor')
    shell(`mkdir ~/slot; _CONDOR_SCRATCH_DIR=~/slot setsid --wait ${START.htcondor(1)}`)
    expect(ended()).toEqual(['1.0', '2.0'])
  })

  test.each([
    ['exits if enough runners are left', 3, 0, 'a'],
    ['requeues itself if too few are left', 2, 0, 'a(requeue 7_1)'],
    ['goes on if it may not requeue itself', 2, 1, 'a(requeue 7_1)b'],
  ])('after its turn, %s', (_, count, code, expected) => {
    const { shell, read, write } = createSweep({ a: '', b: '', c: '' }, { runner_count: count, turn_seconds: 0 })
    write({ 'bin/scontrol': `#!/bin/sh\necho -n "($*)" >>~/starts; exit ${code}` }, 0o755)
    shell(START.slurm(1))
    expect(read('starts')).toBe(expected)
  })

  test("ends its turn when a task leaves files in the site's scratch folder, and deletes none", () => {
    const { shell, read } = createSweep({ a: '', b: 'echo kept >$LOCAL/file', c: '' })
    shell(`mkdir ~/emmy.7.0; LOCAL=~/emmy.7.0 ${START.slurm(1)}`)
    expect([read('starts'), read('emmy.7.0/file')]).toEqual(['ab', 'kept\n'])
  })

  test("ends its turn when a task leaves files in the job's /dev/shm", { tags: ['namespaces'] }, () => {
    const { shell, read } = createSweep({ a: '', b: 'touch /dev/shm/file', c: '' })
    // The test's home may be in /dev/shm itself.
    const mount = 'cd; mount -t tmpfs tmpfs /dev/shm; mkdir -p ~; mount --no-canonicalize --bind . ~; cd -'
    shell(`unshare --mount sh -ec '${mount}; ${START.slurm(1)}'`)
    expect(read('starts')).toBe('ab')
  })

  test('that is pinned takes only the task with its number', () => {
    const { shell, read } = createSweep({ a: '', b: '', c: '' }, { is_pinned: true, turn_seconds: 0 })
    shell([3, 1, 1].map(START.slurm).join(';'))
    expect(read('starts')).toBe('ca')
  })

  test.each([
    ['2-8:3%2', '--signal=USR1', '2-8:3%2', false],
    ['1-3,7', '--dependency=aftercorr:5', '1-3,7-7', false],
    ['1,5000', '--signal=USR1', '0-1', true],
    ['1,5000', '--dependency=aftercorr:5', '', false],
  ])('of the tasks %s with %s is in the array "%s"', { tags: ['rsync'] }, async (tasks, option, array, warns) => {
    const { write, read, muster } = createCluster()
    const sbatch = `#!/bin/bash
      array=$(printf '%s\\n' "$@" | sed -n s/^--array=//p)
      [[ $array != *5000* ]] || { echo Invalid job array specification; exit 1; }
      echo -n $array >>~/accepted; echo 7`
    write({ 'cluster/bin/sbatch': sbatch, 'cluster/accepted': '' }, 0o755)
    const { stderr } = await muster(['run', '--array', tasks, `--sbatch=${option}`, '--', 'true'])
    expect([read('cluster/accepted'), stderr.includes('may share a SLURM_JOB_ID')]).toEqual([array, warns])
  })

  test.each([
    ['1-100', '--signal=USR1', 'true', '--signal'],
    ['1-100', '--qos=long', 'echo $SLURM_JOB_ID', "the job's ID"],
    ['1-100', '--qos=long', 'true', undefined],
    ['1-5', '--signal=USR1', 'true', undefined],
  ])('for each of %s with %s and %s is explained by %s', { tags: ['rsync'] }, async (tasks, option, script, reason) => {
    const { write, muster } = createCluster()
    write({ 'cluster/bin/sbatch': '#!/bin/sh\necho 7' }, 0o755)
    const { stderr } = await muster(['run', '--array', tasks, `--sbatch=${option}`, '--', 'sh', '-c', script])
    expect(/its own job, because the sweep uses ([^.,]+)/.exec(stderr)?.[1]).toBe(reason)
  })

  test("that is killed leaves its task's log among the results", { tags: ['rsync'] }, async () => {
    const { read, muster } = createCluster()
    const { code } = await muster(['run', '--values', 'a', '--', 'sh', '-c', 'echo halfway; kill -KILL $PPID'])
    expect([code, read('local/job-1/a.log')]).toEqual([1, 'halfway\n'])
  })

  test('that was given up, but is still running, records nothing', () => {
    const a = `if mkdir once 2>/dev/null; then (cd ${RUN}; ${START.slurm(1)}); echo old; exit 3; fi; echo new`
    const { shell, read, ended } = createSweep({ a, b: '' })
    shell(START.slurm(1))
    expect([read('starts'), ended(), read(`${RUN}/tasks/a.log`)]).toEqual(['aab', ['1.0', '2.0'], 'new\n'])
  })

  test('does not count a task that has exited with 0 because the job was terminated', () => {
    const { shell, ended } = createSweep({ a: 'kill -CONT $PPID; echo $PPID >pipe', b: '' })
    shell(`mkfifo ~/pipe; (read pid <~/pipe; sleep 0.2; kill $pid) & ${START.slurm(1)}`)
    expect(ended()).toEqual([])
  })

  test.each([
    ['50 empty tasks', 50, 0.02, 1, 1],
    ['50 tasks of a second', 50, 1, 1, 1],
    ['1000 tasks of 6 seconds', 1000, 6, 70, 130],
    ['50 tasks of an hour', 50, 3600, 50, 50],
  ])('is in demand according to the work, within 30 seconds of %s', (_, count, seconds, least, most) => {
    const samples = Array.from({ length: 11 }, (_, at) => [
      3 * at,
      Math.min(count, 2 * Math.floor((3 * at) / seconds)),
      2,
    ])
    const code = `from muster.login.demand import *
samples = [Sample(*one) for one in ${JSON.stringify(samples)}]
print(max(estimate_runners(samples[:end], ${count}) for end in range(1, 12)))`
    const demand = Number(createRun('').shell(`cd program; python3 -c '${code}'`).stdout)
    expect(demand).toBeGreaterThanOrEqual(least)
    expect(demand).toBeLessThanOrEqual(most)
  })

  test("is submitted within a site's limits, and its own failure is shown", { tags: ['rsync'] }, async () => {
    const { root, write, read, muster } = createCluster()
    const sbatch = `#!/bin/bash
      [[ $* =~ .*--time=([0-9]+).*--array=0-([0-9]+) ]]
      ((BASH_REMATCH[2] < 20)) || { echo QOSMaxSubmitJobPerUserLimit; exit 1; }
      ((BASH_REMATCH[1] <= 30)) || { echo Jobs of guests may take 30 minutes; exit 1; }
      echo no python here >runners/0; echo 7`
    write({ 'cluster/bin/sbatch': sbatch }, 0o755)
    const { stderr } = await muster(['run', '--array', '1-100', '--time', '30m', '--', 'true'])
    expect(stderr).toMatch(/Task 1 did not start.*One of its jobs printed:\n {2}no python here/s)
    const [plan = ''] = globSync('cluster/muster-runs/*/runners.json', { cwd: root })
    expect(JSON.parse(read(plan)).runner_count).toBeGreaterThanOrEqual(15)
  })
})

test.each([0, 3])('a job that has recorded the exit code %i does not run again', { tags: ['python3'] }, (code) => {
  const { shell, read } = createRun(`echo -n x >>starts; exit ${code}`)
  shell(`for _ in 1 2; do ${START.slurm()}; echo -n $? >>~/codes; done`)
  expect([read('starts'), read('codes')]).toEqual(['x', `${code}${code}`])
})

test.each([
  [[], '', 1],
  [[], 'sbatch: This job gets the default time limit of 24 h', 1],
  [['--time', '5m'], '', 0],
])(
  'a run with %j, of which sbatch says %j, names the default limit %i times',
  { tags: ['python3', 'rsync'] },
  async (options, notice, count) => {
    const { write, read, muster } = createCluster()
    const prefix = (name: string, line: string) => ({
      [`cluster/bin/${name}`]: read(`cluster/bin/${name}`).replace('\n', `\n${line}\n`),
    })
    write(
      { ...prefix('sbatch', `echo '${notice}' >&2`), ...prefix('squeue', '[[ $* != *=%l ]] || exec echo 1-00:00:00') },
      0o755,
    )
    const { stderr } = await muster(['run', ...options, '--', 'true'])
    expect(stderr.split('default time limit of 24 h')).toHaveLength(count + 1)
  },
)

test.each([
  ['dies of it', 'kill -TERM $$'],
  ['handles it and exits with 0', 'kill -CONT $first'],
  ['handles it and fails', 'kill -CONT $first; exit 1'],
])('a job whose command gets SIGTERM first, and %s, runs again after its requeue', { tags: ['python3'] }, (_, end) => {
  const { shell, read } = createRun(`echo -n x >>starts; [ $(cat starts) = x ] || exit 0
    first=$(cut -d' ' -f4 /proc/$PPID/stat); (while [ -e /proc/$PPID ]; do sleep 0.01; done; kill -TERM $first) &
    ${end}`)
  shell(`for _ in 1 2; do ${START.slurm()} || true; done`)
  expect(read('starts')).toBe('xx')
})
