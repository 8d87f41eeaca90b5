import { existsSync, globSync, readdirSync, readFileSync, readlinkSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { createSlurmQueue } from '@muster/vm-agent/batch/slurm/queue.ts'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { outputOf } from '../program.ts'
import { TESTED_BATCH } from '../run/variant.ts'
import { until } from '../until.ts'
import { awaitGate, condorQueueOf, type Laptop, needsOf, printed, startLaptop, WORKER } from './laptop.ts'

/** The text of all files below a folder, with job IDs replaced by N. */
function contentOf(folder: string): Record<string, string> {
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  const files = paths.filter((path) => statSync(join(folder, path)).isFile())
  return Object.fromEntries(
    files.map((path) => [path.replace(/job-\d+/, 'job-N'), readFileSync(join(folder, path), 'utf8')]),
  )
}

describe(`sweeps on ${TESTED_BATCH}`, { tags: needsOf(TESTED_BATCH), timeout: 300_000 }, () => {
  const isSlurm = TESTED_BATCH === 'Slurm'
  let laptop: Laptop
  beforeAll(async () => {
    laptop = await startLaptop(TESTED_BATCH)
  }, 180_000)
  afterAll(() => laptop?.[Symbol.asyncDispose]())

  const openGate = (name: string) => writeFileSync(join(laptop.clusterHome, name), '')
  const reached = (name: string) => until(name, () => existsSync(join(laptop.clusterHome, name)) || undefined)

  test('failed tasks are listed, and are repeated alone without replacing the results of others', async () => {
    const folder = laptop.project({ 'job.sh': '[ $1 = good ] || { echo no $1; exit 4; }; echo $1 >out.csv' })
    const args = ['run', '--values', 'good,-0.5', '--env', 'SEED=7', '--', 'sh', 'job.sh']
    const { code, stderr } = await laptop.muster(folder, args).ended
    expect(stderr).toMatch(/failed in 1 of 2 tasks.\n {2}Task _-0.5 failed with exit code 4\n.*\n {2}no -0.5\n/)
    expect(code).toBe(1)
    const [logs = [], retry = []] = [/muster (logs [^"]+)/, /muster (run --retry.*)/].map((hint) =>
      hint.exec(stderr)?.[1]?.split(' '),
    )
    expect(await outputOf(laptop.muster(folder, logs))).toBe('no -0.5\n')
    writeFileSync(join(folder, 'job.sh'), 'echo $1 $SEED | tee out.csv')
    expect(JSON.parse(await outputOf(laptop.muster(folder, [...retry, '--json']))).tasks).toMatchObject({ total: 1 })
    expect(readdirSync(folder)).toEqual([`job-${retry[2]}`, 'job.sh', 'out.csv'])
    expect(contentOf(folder)).toMatchObject({
      'out.csv': 'good\n',
      'job-N/good/out.csv': 'good\n',
      'job-N/_-0.5/out.csv': '-0.5 7\n',
      'job-N/_-0.5.log': '-0.5 7\n',
    })
    expect((await laptop.muster(folder, retry).ended).stderr).toContain('nothing to repeat')
  })

  test('after a requeue and a killed CLI, only the last attempt of each task arrives', async () => {
    const folder = laptop.project({})
    const script = `trap 'exit 0' TERM; try={}-; [ ! -e ~/$try ] || try={}-1; echo $try; touch $try.dat ~/$try; ${awaitGate('go')}`
    const run = laptop.muster(folder, ['run', '--array', '1-2', '--', 'sh', '-c', script])
    const [, job = ''] = await printed(run, /Job (\d+): 0 of 2 tasks done, 2 running/)
    await reached('1-')
    await run.stop('SIGKILL')
    const [claims] = globSync(`${laptop.clusterHome}/muster-runs/*/claims`).toSorted().toReversed()
    await laptop.requeue(job, readlinkSync(`${claims}/1`))
    await reached('1-1')
    openGate('go')
    await outputOf(laptop.muster(folder, ['logs']))
    expect(contentOf(folder)).toEqual({ '1-1.dat': '', '2-.dat': '', 'job-N/1.log': '1-1\n', 'job-N/2.log': '2-\n' })
  })

  test('the #SBATCH lines of a script are obeyed, unless an option overrides them, or else refused by name', async () => {
    const folder = laptop.project({
      'job.sh': `#!/bin/bash
#SBATCH --array=0-4:4 -c 2 # two tasks
#SBATCH --mem-per-cpu=50M -J fit --output=logs/%x-%2a.out --chdir=/nowhere
cd $SLURM_SUBMIT_DIR; echo $SLURM_CPUS_PER_TASK $SLURM_MEM_PER_NODE; srun sh -c 'echo $SLURM_ARRAY_TASK_ID >id.csv'`,
    })
    const run = laptop.muster(folder, ['run', '--memory', '300M', '--', 'bash', 'job.sh'])
    if (!isSlurm) return expect((await run.ended).stderr).toMatch(/only Slurm has #SBATCH --cpus-per-task, .*--array/)
    await outputOf(run)
    expect(run.stderr()).toContain('#SBATCH --chdir=/nowhere does not apply')
    expect(contentOf(folder)).toMatchObject({
      'logs/fit-04.out': '2 300\n',
      'job-N/0/id.csv': '0\n',
      'job-N/4/id.csv': '4\n',
    })
  })

  test('a sweep whose software cannot be installed fails once', async () => {
    const folder = laptop.project({ 'requirements.txt': 'numpy\n' })
    const { code, stderr } = await laptop.muster(folder, ['run', '--array', '1-900', '--', 'true']).ended
    expect(code, stderr).toBe(125)
    expect(stderr.split('\n').length, stderr).toBeLessThan(25)
    expect(globSync(`${laptop.clusterHome}/muster-runs/*/runners/100`)).toEqual([])
  })

  /** Runs a script as a sweep, with the task's number as $1. Each start of a task is recorded. */
  function startSweep(name: string, script: string, ...options: readonly string[]) {
    const folder = laptop.project({ 'job.sh': `echo $1 >>~/${name}.starts\n${script}\necho $1 >out-$1` })
    const run = laptop.muster(folder, ['run', ...options, '--', 'sh', 'job.sh', '{}'])
    const sorted = (text: string) => (text.match(/\d+/g) ?? []).map(Number).toSorted((left, right) => left - right)
    return {
      folder,
      run,
      job: async () => (await printed(run, /Submitted job (\d+)/))[1] ?? '',
      starts: () => sorted(readFileSync(join(laptop.clusterHome, `${name}.starts`), 'utf8')),
      results: () => sorted(globSync('**/out-*', { cwd: folder }).join()),
    }
  }
  const upTo = (count: number) => Array.from({ length: count }, (_, at) => at + 1)
  const listQueue = () => laptop.head.run(isSlurm ? 'squeue -h -r -o %t' : 'condor_q -allusers -af JobStatus')
  const POLL = { timeout: 90_000, interval: 1000 }

  /** The number of pending jobs for which the autoscaler would launch workers. */
  async function readDemand(): Promise<number> {
    const queue = isSlurm
      ? createSlurmQueue({
          clock: systemClock,
          log: silentLog,
          connect: async () => undefined,
          async run(argv, _signal, { environment = {} } = {}) {
            const variables = Object.entries(environment).map((pair) => pair.join('='))
            // Its scripts would change the cluster's defaults.
            return argv[0] === 'sh' ? '' : ((await laptop.head.output(['env', ...variables, ...argv])) ?? '')
          },
        })
      : condorQueueOf(laptop.head)
    const { waiting } = await queue.read({ source: isSlurm ? 'slurm' : 'htcondor' }, new AbortController().signal)
    return waiting.reduce((sum, { jobs }) => sum + jobs, 0)
  }

  /** Ends the two minutes for which Slurm lets requeued jobs wait, until the test is over. */
  function skipRequeueDelays(): void {
    let isOver = !isSlurm
    const find = `SLURM_TIME_FORMAT=%s squeue -h -r -t PD -O JobArrayID,EligibleTime | awk "\\$2 + 0 > $(date +%s) + 9 { print \\$1 }"`
    const skip = () => laptop.head.run(`for job in $(${find}); do scontrol update JobId=$job StartTime=now+2; done`)
    const skipping = until('the end of the test', async () => isOver || void (await skip()), {
      timeoutMs: 300_000,
      everyMs: 2000,
    })
    onTestFinished(async () => {
      isOver = true
      await skipping
    })
  }

  test('short tasks share a few jobs, run once each, and leave no job behind while the last one runs', async () => {
    const script = `echo $PPID >>~/runners; [ $1 != 200 ] || { touch ~/last; ${awaitGate('packed')}; }`
    const { run, starts, results } = startSweep('packed', script, '--array', '1-200')
    await until('the last task', () => existsSync(join(laptop.clusterHome, 'last')) || undefined, {
      timeoutMs: 200_000,
    })
    await expect.poll(listQueue, POLL).toBe(isSlurm ? 'R\n' : '2\n')
    openGate('packed')
    await outputOf(run)
    expect([starts(), results()]).toEqual([upTo(200), upTo(200)])
    expect(new Set(readFileSync(join(laptop.clusterHome, 'runners'), 'utf8').split('\n')).size).toBeLessThan(20)
    if (!isSlurm) await expect.poll(() => laptop.head.run('condor_q -allusers -factory -af ClusterId'), POLL).toBe('')
  })

  test('the autoscaler sees one job before any task has run, and all that could run once they prove long', async () => {
    const blocker = laptop.muster(laptop.project({}), ['run', '--array', '1-4', '--', 'sh', '-c', awaitGate('free')])
    await printed(blocker, /4 running/)
    const { run, job, folder } = startSweep('long', 'sleep 600', '--array', '1-30000%50')
    const id = await job()
    await expect.poll(readDemand, POLL).toBe(1)
    openGate('free')
    await expect.poll(readDemand, POLL).toBe(46)
    await outputOf(laptop.muster(folder, ['cancel', id]))
    expect((await run.ended).code).toBe(130)
    expect(await readDemand()).toBe(0)
  })

  test('a task fails alone if it exceeds its time or memory, or kills its runner, and a late one has its full time', async () => {
    const script = `case $1 in
      1) sleep 600 ;;
      2) python3 -c 'import time; data = b"x" * 300_000_000; time.sleep(600)' ;;
      3) echo halfway; kill -9 $PPID; sleep 600 ;;
      4) sleep 15 ;;
      5) sleep 50 ;;
    esac`
    const { folder, run, starts, results } = startSweep(
      'limits',
      script,
      '--array',
      '1-9%2',
      '--time',
      '1m',
      '--memory',
      '128M',
    )
    expect((await run.ended).stderr).toContain(
      'failed in 3 of 9 tasks.\n  Task 1 reached its time limit\n  Task 2 ran out of memory\n  Task 3 was killed\n',
    )
    expect([starts(), results()]).toEqual([upTo(9), upTo(9).slice(3)])
    expect(contentOf(folder)['job-N/3.log']).toContain('halfway\n')
  })

  test('after a worker is lost, only the claimed tasks run again, without the laptop or the login node', async () => {
    skipRequeueDelays()
    // Without cgroups, HTCondor kills processes one by one. A script that ignores a killed child could still succeed.
    const script = 'case $1 in 5|9) if mkdir ~/lost-$1 2>/dev/null; then touch out-0; sleep 600 || exit; fi ;; esac'
    const { folder, job, starts, results } = startSweep('lost', script, '--detach', '--array', '1-20%2')
    const id = await job()
    await Promise.all([reached('lost-5'), reached('lost-9')])
    // The head has its own PID namespace.
    await laptop.head.run(`kill -9 $(grep -lzx '[w]atch' /proc/[0-9]*/cmdline | cut -d/ -f3)`)
    const node = `scontrol update NodeName=${WORKER}`
    await laptop.head.run(
      isSlurm ? `${node} State=DOWN Reason=lost; ${node} State=RESUME` : `condor_vacate_job -fast ${id}`,
    )
    const expected = upTo(20).flatMap((task) => ([5, 9].includes(task) ? [task, task] : task))
    await expect.poll(starts, POLL).toEqual(expected)
    await outputOf(laptop.muster(folder, ['logs', id]))
    expect([starts(), results()]).toEqual([expected, upTo(20)])
  })

  // The remaining cases are either Slurm's own, or run the same code on every batch system.
  if (!isSlurm) return

  describe.each(['overlays', 'links'])('with %s', (layout) => {
    beforeAll(async () => {
      if (layout === 'overlays') return undefined
      // An overlay needs extended attributes.
      await laptop.worker.run('mount -t ramfs -o mode=1777 ramfs /var/tmp')
      return () => laptop.worker.run('umount --lazy /var/tmp')
    })

    test('each task has its own folder, gets its name intact, and loses no result to another', async () => {
      const [plain, quoted, broken] = ['in/a b.csv', `in/it's "$(x)" &.csv`, 'in/line\nbreak.csv']
      const input = { [plain]: '1', [quoted]: '2', [broken]: '3', 'all.log': 'old', gone: '' }
      const folder = laptop.project(input)
      const script = `cat {} >>all.log; rm gone; cp "{}" "only-$(cat {}).dat"; id -un
if grep -q 1 '{}'; then mkdir x; touch x/y; elif grep -q 2 {}; then touch X; fi`
      const ended = await laptop.muster(folder, ['run', '--each', 'in/*.csv', '--', 'sh', '-ec', script]).ended
      expect(ended).toMatchObject({ code: 3, stderr: expect.stringMatching(/all\.log.*gone.*--shared-folder/s) })
      const own = ['a_b', 'it_s_x_', 'line_break'].flatMap((name, at) => [
        [`job-N/${name}/all.log`, `old${at + 1}`],
        [`job-N/${name}.log`, 'emmy\n'],
        [`only-${at + 1}.dat`, `${at + 1}`],
      ])
      expect(contentOf(folder)).toEqual({ ...input, ...Object.fromEntries(own), 'x/y': '', 'job-N/it_s_x_/X': '' })
    })

    test.each([[['--values', 'α']], [[]]])('what is written above the folder comes back, with %j', async (sweep) => {
      const folder = laptop.project({ 'job.sh': 'mkdir ../results; echo 1 >../results/a.txt; echo 2 >../../exit.txt' })
      const { stderr } = await laptop.muster(folder, ['run', ...sweep, '--', 'sh', '-e', 'job.sh']).ended
      expect(stderr).toContain('wrote above its folder')
      expect(contentOf(folder)).toMatchObject({
        'job-N/outside/results/a.txt': '1\n',
        'job-N/outside-2/exit.txt': '2\n',
      })
    })

    test('a large input is on the disk once, and no task changes it for the others', async () => {
      const name = `${layout}.dat`
      const folder = laptop.project({ [name]: 'x'.repeat(3e6) })
      const script = `${awaitGate(layout)}; wc -c <${name}; echo {} 2>/dev/null >${name}; true`
      const run = laptop.muster(folder, ['run', '--array', '1-2%1', '--', 'sh', '-c', script])
      await printed(run, /Submitted/)
      const copies = globSync(`${laptop.clusterHome}/muster-runs/{.projects/*/upload,*/files}/${name}`)
      expect([copies.length, new Set(copies.map((file) => statSync(file).ino)).size]).toEqual([2, 1])
      openGate(layout)
      // Only in an overlay can the tasks write to it.
      expect((await run.ended).code, run.stderr()).toBe(layout === 'overlays' ? 3 : 0)
      const content = contentOf(folder)
      expect(content['job-N/2.log']).toBe('3000000\n')
      expect(content[`job-N/2/${name}`]).toBe(layout === 'links' ? undefined : '2\n')
      expect(run.stderr().includes('read-only links')).toBe(layout === 'links')
    })
  })

  test('a warning names the files of a failed task, which starts afresh once they are deleted', async () => {
    const folder = laptop.project({ 'job.sh': 'echo line >>$1.txt; [ $1 != b ] || [ -e fixed ]' })
    const { stderr } = await laptop.muster(folder, ['run', '--values', 'a,b,c', '--', 'sh', 'job.sh']).ended
    expect(stderr).toContain('Tasks that did not complete wrote b.txt. ')
    rmSync(join(folder, 'b.txt'))
    writeFileSync(join(folder, 'fixed'), '')
    const retried = await laptop.muster(folder, /muster (run --retry.*)/.exec(stderr)?.[1]?.split(' ') ?? []).ended
    expect(retried).toMatchObject({ code: 0, stderr: expect.not.stringContaining('did not complete') })
    expect(contentOf(folder)['b.txt']).toBe('line\n')
  })

  test("a sweep exceeds a site's array limit, and a task that the partition's limit cuts short starts again", async () => {
    const config = '/etc/slurm/slurm.conf'
    // Not MaxArraySize, which slurmctld caches from its first array until it restarts.
    await laptop.head.run(
      `sed -i.old 's/^SchedulerParameters=/&max_array_tasks=1,/; s/^PartitionName=main/& MaxTime=1/' ${config}; scontrol reconfigure`,
    )
    onTestFinished(async () => void (await laptop.head.run(`mv ${config}.old ${config}; scontrol reconfigure`)))
    skipRequeueDelays()
    const script = 'case $1 in 1) sleep 22 ;; 2) sleep 40 ;; esac'
    const { run, starts, results } = startSweep('site', script, '--array', '1-3,5000', '--time', '1m')
    await outputOf(run)
    expect([starts(), results()]).toEqual([
      [1, 2, 2, 3, 5000],
      [1, 2, 3, 5000],
    ])
  })
})
