import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'
import { awaitGate, printed } from '../slurm/laptop.ts'
import { until } from '../until.ts'
import { JUPYTER_LAB } from './jupyter-lab.ts'
import { PLAIN_MACHINE_NEEDS, startPlainMachine } from './machine.ts'

/** Prints what nvidia-smi(1) does for these queries. Its compute processes are the lines of a file beside it. */
const NVIDIA_SMI = `#!/bin/sh
case $* in
  '--query-gpu=index,uuid,name --format=csv,noheader')
    printf '%s\\n' '0, GPU-aaaa-0, NVIDIA A100-SXM4-40GB' '1, GPU-bbbb-1, NVIDIA GeForce RTX 4090' ;;
  '--query-compute-apps=gpu_uuid,pid,used_memory,process_name --format=csv,noheader') cat "$0.processes" ;;
  *) exit 2 ;;
esac`

async function setUp() {
  const machine = await startPlainMachine()
  onTestFinished(() => machine[Symbol.asyncDispose]())
  const folder = machine.project()
  const start = (script: string, ...options: readonly string[]) =>
    machine.muster(folder, 'run', '--allow-direct', ...options, '--', 'bash', '-c', script)
  return {
    ...machine,
    folder,
    start,
    cli: (...args: readonly string[]) => machine.muster(folder, ...args).ended,
    /** Resolves once the job has printed "started". */
    async begin(script: string, ...options: readonly string[]) {
      const program = start(script, ...options)
      await printed(program, /^started/m)
      return program
    },
    read: (name: string) => readFileSync(join(folder, name), 'utf8'),
    install: (name: string, text: string) => writeFileSync(join(machine.bin, name), text, { mode: 0o755 }),
    open: (gate: string, user: 'emmy' | 'bob' = 'emmy') => writeFileSync(join(machine.homeOf(user), gate), ''),
    cpus: Number(await machine.run('nproc')),
    /** Lists the user's processes whose command has this text. */
    find: (text: string) => machine.run(`pgrep -u emmy -af '[${text[0]}]${text.slice(1)}' || true`),
  }
}

describe('a machine without a batch system', { tags: [...PLAIN_MACHINE_NEEDS, 'ps'] }, () => {
  test('needs consent once for each host, and then runs jobs as its user', async () => {
    const { cli, start, read, port, homeOf, folder } = await setUp()
    const refused = await cli('run', '--yes', '--', 'touch', join(homeOf('emmy'), 'ran'))
    expect(refused.stderr).toMatch(/directly on it.*--allow-direct.*login node/s)
    expect(existsSync(join(homeOf('emmy'), 'ran'))).toBe(false)

    expect(await start('id -un >who.txt; echo $OMP_NUM_THREADS; exit 3').ended).toMatchObject({
      code: 3,
      stdout: '1\n',
    })
    expect(read('who.txt')).toBe('emmy\n')
    expect((await cli('run', '--detach', '--', 'echo', 'later')).stdout).toBe('2\n')
    expect(await cli('logs', '2')).toMatchObject({ code: 0, stdout: 'later\n' })
    expect((await cli('jobs')).stdout).toMatch(/2 +completed.*\n1 +failed \(3\)/)
    expect((await cli('doctor', 'gpubox', '--yes')).stdout).toContain('Job 3 ran on gpubox')

    // Files of this size go through rsync, in both directions.
    writeFileSync(join(folder, 'large'), 'x'.repeat(2e6))
    const asRoot = ['--cluster', `ssh://root@127.0.0.1:${port}`]
    expect((await cli('run', ...asRoot, '--', 'true')).stderr).toContain('--allow-direct')
    expect(await outputOf(start('cp large copy.txt; id -un', ...asRoot))).toBe('root\n')
    expect(read('copy.txt')).toHaveLength(2e6)
    expect((await cli('jobs', '--cluster', `root@127.0.0.1:${port}`)).stdout).toMatch(/1 +completed/)
  })

  test('refuses what could never start, and what only Slurm has', async () => {
    const { start, install, cpus } = await setUp()
    const refusal = async (...options: readonly string[]) => (await start('true', ...options).ended).stderr
    expect(await refusal('--cpus', `${cpus + 1}`)).toMatch(/too small.*muster pair --cluster/s)
    expect(await refusal('--gpus', '1')).toContain('no GPU that nvidia-smi lists')
    install('nvidia-smi', '#!/bin/sh\necho Failed to initialize NVML: Driver/library version mismatch; exit 18')
    expect(await refusal('--gpus', '1')).toMatch(/driver does not work: .*version mismatch.*needs a reboot/s)
    expect(await refusal('--sbatch=--qos=long')).toMatch(/no batch system.*--qos/)
  })

  test('a sweep uses all CPUs, and its failed task can be repeated', async () => {
    const { start, cli, folder, open, cpus } = await setUp()
    const together = `touch ~/in-{}; until [ $(ls ~ | grep -c ^in-) -ge ${Math.min(cpus, 20)} ]; do sleep 0.1; done`
    const ended = await start(`${together}; [ {} != 7 -o -e ~/fixed ] && echo >out-{}`, '--array', '1-20').ended
    expect(ended.stderr).toContain('failed in 1 of 20 tasks')
    open('fixed')
    expect((await cli('run', '--retry', '1')).code).toBe(0)
    expect(readdirSync(folder).filter((name) => name.startsWith('out-'))).toHaveLength(20)
  })

  test('jobs wait for CPUs, and a small one does not overtake a large one', async ({ skip }) => {
    const { start, begin, open, run, cpus } = await setUp()
    if (cpus < 2) skip('needs two CPUs')
    await begin(`echo started; ${awaitGate('go')}; echo first >>~/order`)
    const large = start('echo large >>~/order', '--cpus', `${cpus}`)
    await printed(large, /waiting for CPUs/)
    const small = start('echo small >>~/order')
    await printed(small, /waiting for its turn/)
    open('go')
    await Promise.all([large, small].map(outputOf))
    expect(await run('cat order')).toBe('first\nlarge\nsmall\n')
  })

  test("two users share the GPUs, and anybody's large process makes one busy, except for a share", async () => {
    const { start, begin, install, open, cpus } = await setUp()
    install('nvidia-smi', NVIDIA_SMI)
    install('nvidia-smi.processes', 'GPU-aaaa-0, 1, 9000 MiB, /opt/bin/train\n')
    const show = 'echo "started [$CUDA_VISIBLE_DEVICES]"'
    const bob = await begin(`${show}; ${awaitGate('go')}`, '--gpus', '1', '--cluster', 'bob@gpubox')
    const emmy = start(show, '--gpus', '1', '--env', 'CUDA_VISIBLE_DEVICES=0')
    await printed(emmy, /waiting for a GPU: GPU 0 is used by train \(process 1 of root\), GPU 1 is used by another job/)
    if (cpus > 1) {
      const withoutGpu = await start(show).ended
      expect(withoutGpu.stdout).toBe('started []\n')
      expect(withoutGpu.stderr).toContain('gpubox has 2 GPUs, which this job does not use')
    }
    open('go', 'bob')
    expect(await Promise.all([bob, emmy].map(outputOf))).toEqual(['started [1]\n', 'started [1]\n'])

    expect(await outputOf(start(show, '--gpus', 'a100:0.5'))).toBe('started [0]\n')

    install('nvidia-smi.processes', '')
    expect(await outputOf(start(show, '--gpus', 'rtx_4090:1'))).toBe('started [1]\n')
    expect(await outputOf(start(show, '--gpus', '2'))).toBe('started [0,1]\n')
    expect((await start(show, '--gpus', 'a10:1').ended).stderr).toContain('its GPUs are: NVIDIA A100')
  })

  test('no process outlives its job, whether that ends, is canceled, or exceeds its memory', async () => {
    const { start, begin, cli, find, cpus } = await setUp()
    const daemon = '(setsid sleep 9876 &)'
    await outputOf(start(daemon))
    await until('the end of a leftover', async () => (await find('sleep 9876')) === '' || undefined)

    const job = await begin(`${daemon}; trap 'exit 0' TERM; echo started; sleep 9876 & wait`, '--cpus', `${cpus}`)
    const waiting = start('echo ran')
    await printed(waiting, /waiting for CPUs/)
    await cli('cancel', '3', '2')
    expect(await waiting.ended).toMatchObject({ code: 130, stdout: '' })
    expect((await job.ended).code).toBe(130)
    expect(await find('sleep 9876')).toBe('')

    const hungry = await start(`python3 -c 'import time; a = b"x" * 2**27; time.sleep(9876)'`, '--memory', '64M').ended
    expect(hungry.stderr).toContain('ran out of memory')
    expect(await find('9876')).toBe('')
  })

  test('a shell runs inside its job, and ends with it', { tags: ['script'] }, async () => {
    const { folder, env, cli, find } = await setUp()
    const command = `${PROJECT_ROOT}/bin/muster run --allow-direct --software none --tty -- sh -c 'echo in job $MUSTER_JOB; sleep 9876'`
    const shell = startProgram('script', ['-qec', command, '/dev/null'], { cwd: folder, env, isStdinOpen: true })
    await printed(shell, /in job 1/)
    await cli('cancel', '1')
    expect((await shell.ended).stdout).toContain('was canceled')
    expect(await find('sleep 9876')).toBe('')
  })

  test('a notebook is reached through one login, and its files come back', async () => {
    const { muster, folder, install, read } = await setUp()
    install('jupyter-lab', JUPYTER_LAB)
    const notebook = muster(folder, 'notebook', '--allow-direct', '--no-browser')
    const [, origin] = await printed(notebook, /ready: (http:[^ ]+)\/lab/)
    expect(await (await fetch(`${origin}/api.txt`)).text()).toBe('from the machine')
    expect((await notebook.stop('SIGINT')).code).toBe(0)
    expect(read('api.txt')).toBe('from the machine')
  })

  test('a dropped connection changes nothing', async () => {
    const { begin, run, open, read } = await setUp()
    const job = await begin(`echo started; ${awaitGate('go')}; echo ended | tee result`)
    await run('kill $(pgrep -u emmy ^sshd)', 'root')
    await printed(job, /Lost the connection/)
    open('go')
    expect(await outputOf(job)).toBe('started\nended\n')
    expect(read('result')).toBe('ended\n')
  })

  test('after a reboot, jobs are lost, their files come back, and their CPUs are free', async () => {
    const { start, begin, reboot, read, cli, cpus } = await setUp()
    const job = await begin('echo half >partial.txt; echo started; sleep 9876', '--cpus', `${cpus}`)
    const sweep = start('true', '--array', '1-3')
    await printed(sweep, /waiting for CPUs/)
    await reboot()
    for (const { code, stderr } of [await job.ended, await sweep.ended]) {
      expect(stderr).toContain('was lost: gpubox has restarted')
      expect(code).toBe(75)
    }
    expect(read('partial.txt')).toBe('half\n')
    expect((await cli('jobs')).stdout).toMatch(/2 +lost.*\n1 +lost/)
    expect(await outputOf(start('echo $MUSTER_JOB', '--cpus', `${cpus}`))).toBe('3\n')
  })

  test('a job that exits with 0 at a shutdown is lost too', async () => {
    const { begin, run } = await setUp()
    const job = await begin(`trap 'exit 0' TERM; echo started; sleep 9876 & wait`)
    await run('kill $(pgrep -u emmy)', 'root')
    expect((await job.ended).stderr).toContain('was lost')
  })

  test('where a logout kills processes, the job leaves its session, or the user is warned', async () => {
    const { start, install } = await setUp()
    install('busctl', `#!/bin/sh\nprintf '%s\\n' 'b true' 'as 0' 'as 0'`)
    install('systemd-run', '#!/bin/sh\n[ "$1 $2" = "--user --scope" ] && shift 3 && SCOPE=own exec "$@"')
    install('loginctl', '#!/bin/sh\necho Linger=no')
    expect((await start('true').ended).stderr).toMatch(/will not survive.*enable-linger.*Submitted/s)
    install('loginctl', '#!/bin/sh\necho Linger=yes')
    const { stdout, stderr } = await start('echo $SCOPE').ended
    expect(stdout).toBe('own\n')
    expect(stderr).not.toContain('survive')
  })
})
