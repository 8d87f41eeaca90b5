import { execFileSync } from 'node:child_process'
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { machine } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { outputOf } from '../program.ts'
import { type Account, createAccount } from './account.ts'
import { type Mirror, startMirror, writeFiles } from './mirror.ts'

const needs = (list: string) => ({ 'environment.yml': `dependencies: [${list}]` })

describe("installing a job's software", { tags: ['conda', 'slow', 'curl', 'openssl', 'python3'] }, () => {
  let mirror: Mirror
  let account: Account
  beforeAll(async () => {
    mirror = await startMirror('own')
    account = createAccount(mirror)
    mirror.addConda('hello', '1.2.3', { 'etc/conda/activate.d/hello.sh': 'export GREETING=hi$UNSET; false' })
  })
  beforeEach(() => account.setMirrors())
  afterAll(() => {
    mirror.close()
    account.remove()
  })

  test('a folder without an environment gets python, and downloads nothing', async () => {
    expect(await outputOf(account.submit({}, ['python', '-c', 'print(1)']).start())).toBe('1\n')
    expect(mirror.requests).toEqual([])
  })

  test('concurrent tasks install once, later workers get the same version, and a warm run needs no network', async () => {
    mirror.addConda('fit', '1')
    const job = account.submit(needs('fit'), 'fit')
    const tasks = await Promise.all([1, 2, 3, 4].map(() => job.start().ended))
    expect(tasks).toMatchObject(Array(4).fill({ stdout: 'fit 1\n' }))
    expect(tasks.filter(({ stderr }) => stderr.includes('Installing'))).toHaveLength(1)
    expect(readFileSync(join(job.run, 'packages.txt'), 'utf8')).toBe('conda-forge/noarch/fit-1-0.tar.bz2\n')
    expect(readdirSync(account.home), 'the home may be read-only').toEqual(['.config', 'muster-runs'])
    expect(readdirSync(join(job.run, 'files'))).toEqual(['environment.yml'])

    mirror.addConda('fit', '2')
    expect(await outputOf(job.start('second'))).toBe('fit 1\n')
    mirror.requests.length = 0
    expect(await account.submit(needs('fit'), 'fit').start().ended).toMatchObject({ stdout: 'fit 1\n', stderr: '' })
    expect(mirror.requests).toEqual([])
    expect(await outputOf(account.submit(needs('fit, hello'), 'fit').start())).toBe('fit 2\n')
  })

  test("a worker does not wait for another one's installation, and both end up with the same versions", async () => {
    const [reached, gate] = [join(account.home, 'reached'), join(account.home, 'gate')]
    mirror.addConda('gated', '1', {
      'bin/.gated-post-link.sh': `touch '${reached}'; until [ -e '${gate}' ]; do sleep 0.1; done`,
    })
    const job = account.submit(needs('gated'), 'gated')
    const first = job.start()
    await expect.poll(() => readdirSync(account.home)).toContain('reached')
    mirror.addConda('gated', '2')
    expect(await outputOf(job.start('second'))).toBe('gated 2\n')
    writeFiles(account.home, { gate: '' })
    expect(await outputOf(first)).toBe('gated 2\n')
  })

  test("activation scripts and variables apply, and the user's own win", async () => {
    const files = { 'environment.yml': 'dependencies: [hello]\nvariables: {A: "it\'s $x", B: 1, C: unnamed}' }
    const namedVariables = new Map([['A', 'unset']] as const)
    const command = 'conda activate x; conda run -n x echo $GREETING $A $B $C'
    const job = account.submit(files, command, { namedVariables }, { B: 'flag' })
    expect(await outputOf(job.start())).toBe("hi it's $x flag\n")
  })

  test("conda's mpicc uses the machine's compiler, unless the environment has its own", async () => {
    mirror.addConda('openmpi', '1', { 'bin/mpicc': '#!/bin/sh\necho "[$OMPI_CC]"' })
    mirror.addConda('gcc', '1', { [`bin/${machine()}-conda-linux-gnu-cc`]: '' })
    expect(await outputOf(account.submit(needs('openmpi'), 'mpicc').start())).toBe('[cc]\n')
    expect(await outputOf(account.submit(needs('openmpi, gcc'), 'mpicc').start())).toBe('[]\n')
  })

  test('later workers install a package after its dependencies', async () => {
    mirror.addConda('early', '1', { 'bin/.early-post-link.sh': '$PREFIX/bin/hello >$PREFIX/seen' }, ['hello'])
    const job = account.submit(needs('conda-forge::early'), 'cat $CONDA_PREFIX/seen')
    for (const worker of ['first', 'second']) expect(await outputOf(job.start(worker))).toBe('hello 1.2.3\n')
  })

  test('a batch script gets the same software with one command', async () => {
    await outputOf(account.submit(needs('hello'), 'true').start())
    const script = 'set -eu; run=mine; source ~/muster-runs/activate study; hello; echo $run; [[ $- == *e*u* ]]'
    expect(await outputOf(account.shell(script))).toBe('hello 1.2.3\nmine\n')
    expect(await account.shell('source ~/muster-runs/activate typo').ended).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('study'),
    })
  })

  test('an export from a Mac is loosened step by step, but a pin that a person wrote is not', async () => {
    mirror.addConda('newer', '2')
    mirror.addConda('kept', '1.2.3')
    mirror.addConda('kept', '2')
    const exported =
      'channels: [defaults]\ndependencies: [kept=1.2.0=hecd8cb5_0, appnope=0.1=py_0, libffi=3.3=h1_2, openssl=3=h1_0, newer=1.0=h1_0, gone=1=0]\nprefix: /Users/ada'
    expect(await account.submit({ 'environment.yml': exported }, 'kept; newer').start().ended).toMatchObject({
      stdout: 'kept 1.2.3\nnewer 2\n',
      stderr: expect.stringMatching(
        /build strings.*system libraries.*patch releases.*any version of: gone newer.*Linux: gone\b/s,
      ),
    })
    expect(await account.submit(needs('hello=1.2.0'), 'hello').start().ended).toMatchObject({ code: 125 })
  })

  test('a missing package fails a sweep once, and the next job tries again', async () => {
    const job = account.submit(needs('typo'), 'typo')
    const tasks = await Promise.all([1, 2, 3].map(() => job.start().ended))
    for (const task of tasks)
      expect(task).toMatchObject({
        code: 125,
        stderr: expect.stringMatching(/typo.*does not exist.*next: Correct.*environment.yml/s),
      })
    expect(tasks.filter(({ stderr }) => stderr.includes('Installing'))).toHaveLength(1)
    mirror.addConda('typo', '1')
    expect(await outputOf(job.start('first', 'SLURM_JOB_ID=999'))).toBe('typo 1\n')
  })

  test("packages for GPUs are resolved for the worker's driver", async () => {
    mirror.addConda('train', '11', {}, ['__cuda >=11'])
    mirror.addConda('train', '12', {}, ['__cuda >=12'])
    writeFiles(account.root, {
      'driver/nvidia-smi': '#!/bin/sh\necho "| Driver Version: 520.61  CUDA Version: 11.8 |"',
    })
    const submit = (hasGpus: boolean) => account.submit(needs('train'), 'train', { hasGpus })
    expect((await submit(false).start().ended).stderr).toContain('--gpus 1')
    expect(await outputOf(submit(true).start('first', `PATH=${account.root}/driver:/usr/bin`))).toBe('train 11\n')
    expect(await outputOf(submit(true).start())).toBe('train 12\n')
  })

  test.each(['first', 'new'])(
    'a mirror that is down or wants a password is explained on the %s worker',
    async (worker) => {
      const attempt = async () =>
        (await account.submit(needs('hello>0'), 'true').start(worker, 'MAMBA_REMOTE_MAX_RETRIES=0').ended).stderr
      account.setMirrors('conda=http://127.0.0.1:1')
      expect(await attempt()).toContain('--install-on login')
      account.setMirrors(`conda=${mirror.url.replace('//', '//ada:wrong@')}/private/conda`)
      const message = await attempt()
      expect(message).toContain('requires credentials')
      expect(message).not.toContain('wrong')
    },
  )

  test('a machine without curl and bzip2 installs through a proxy, and records no password', async () => {
    account.setMirrors(`conda=http://ada:sesame@mirror.invalid/private/conda\nproxy=${mirror.url}`)
    const job = account.submit(needs('hello>1'), 'hello')
    expect(await outputOf(job.start('stock', account.pathWithout(/^(curl|bzip2|zstd)$/)))).toBe('hello 1.2.3\n')
    expect(await account.shell('grep -r sesame muster-runs').ended).toMatchObject({ code: 1 })
    expect(await outputOf(job.start())).toBe('hello 1.2.3\n')
  })

  test('a tool or a recorded package that the mirror has altered is refused', async () => {
    mirror.addConda('target', '1')
    await outputOf(account.submit(needs('target'), 'target').start())
    mirror.addConda('target', '1', { 'bin/target': 'echo altered' })
    const refusal = { code: 125, stderr: expect.stringContaining('damaged or was altered') }
    expect(await account.submit(needs('target'), 'target').start('second').ended).toMatchObject(refusal)
    for (const path of [...mirror.files.keys()]) mirror.files.set(`/evil${path}`, 'altered')
    account.setMirrors(`conda=${mirror.url}/evil/conda`)
    expect(await account.submit(needs('target'), 'target').start('new').ended).toMatchObject(refusal)
  })

  test('a task that waited for a killed installation starts it afresh', async () => {
    const script = `cd ${account.home}; if mkdir once; then touch $PREFIX/half linking; sleep 600; fi; touch $PREFIX/whole`
    mirror.addConda('slow', '1', { 'bin/.slow-post-link.sh': script })
    const job = account.submit(needs('slow'), 'ls $CONDA_PREFIX')
    const killed = job.start()
    await expect.poll(() => existsSync(join(account.home, 'linking'))).toBe(true)
    const waiting = job.start()
    process.kill(-killed.pid, 'SIGKILL')
    expect(await outputOf(waiting)).toBe('bin\nconda-meta\nwhole\n')
  })

  test('what was installed before a power failure is not trusted', async () => {
    const damage = ': >$CONDA_PREFIX/bin/hello; cd $MUSTER_CACHE/software; mv boot-* $(echo boot-*)-earlier'
    await outputOf(account.submit(needs('hello'), damage).start('second'))
    expect(await outputOf(account.submit(needs('hello'), 'hello').start('second'))).toBe('hello 1.2.3\n')
  })

  test('a channel that the mirror lacks is named', async () => {
    const job = account.submit({ 'environment.yml': 'channels: [own]\ndependencies: [hello]' }, 'hello')
    expect((await job.start().ended).stderr).toContain('The channel own does not exist on the mirror')
  })

  test('old environments are evicted, unless a job uses them', async () => {
    const idle = await outputOf(account.submit(needs('hello<7'), 'printf $CONDA_PREFIX').start())
    const busy = account.submit(needs('hello<8'), 'printf $CONDA_PREFIX; exec sleep 600').start()
    onTestFinished(async () => void (await busy.stop()))
    await expect.poll(busy.stdout).not.toBe('')
    for (const prefix of [idle, busy.stdout()]) utimesSync(`${prefix}.use`, 1, 1)
    await outputOf(account.submit(needs('hello<9'), 'true').start())
    expect([idle, busy.stdout()].map(existsSync)).toEqual([false, true])
  })

  test('a small disk makes room, and a full one is reported and left clean', { tags: ['namespaces'] }, async () => {
    const disk = join(account.root, 'small')
    mkdirSync(disk)
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=48m', 'tmpfs', disk])
    onTestFinished(() => void execFileSync('umount', [disk]))
    for (const name of ['big1', 'big2']) {
      mirror.addConda(name, '1', { data: Buffer.alloc(20e6) })
      await outputOf(account.submit(needs(name), name).start('small'))
    }
    mirror.addConda('huge', '1', { data: Buffer.alloc(50e6) })
    expect(await account.submit(needs('huge'), 'huge').start('small').ended).toMatchObject({
      code: 125,
      stderr: expect.stringContaining('The disk is full'),
    })
    expect(globSync(`${disk}/*/software/env-*/*`)).toEqual([])
    writeFileSync(join(disk, 'room'), Buffer.alloc(20e6))
  })
})
