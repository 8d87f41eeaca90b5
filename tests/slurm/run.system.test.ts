import {
  appendFileSync,
  chmodSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { quoteShell } from '@muster/protocol/encoding/shell-quote.ts'
import { sshFilesOf } from '@muster/runtime/workstation/ssh-config.ts'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { JUPYTER_LAB } from '../plain-machine/jupyter-lab.ts'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'
import { TESTED_BATCH } from '../run/variant.ts'
import { until } from '../until.ts'
import { awaitGate, condorQueueOf, type Laptop, needsOf, printed, startLaptop, WORKER } from './laptop.ts'

describe(`jobs from a laptop on ${TESTED_BATCH}`, { tags: needsOf(TESTED_BATCH), timeout: 300_000 }, () => {
  const isSlurm = TESTED_BATCH === 'Slurm'
  const [listJobs, cancel] = isSlurm ? ['squeue -h', 'scancel'] : ['condor_q -allusers -af ClusterId', 'condor_rm']
  /** Shell expressions for what a job was given. */
  const inJob = isSlurm
    ? { size: '$SLURM_CPUS_PER_TASK $SLURM_MEM_PER_NODE', account: '$SLURM_JOB_ACCOUNT' }
    : {
        size: `$OMP_NUM_THREADS $(sed -n 's/^Memory = //p' $_CONDOR_MACHINE_AD)`,
        account: '$(grep "^AcctGroup " $_CONDOR_JOB_AD)',
      }
  let laptop: Laptop
  beforeAll(async () => {
    laptop = await startLaptop(TESTED_BATCH)
  }, 180_000)
  afterAll(() => laptop?.[Symbol.asyncDispose]())

  const read = (...path: readonly string[]) => readFileSync(join(...path), 'utf8')
  const openGate = (name: string) => writeFileSync(join(laptop.clusterHome, name), '')
  const detach = async (folder: string, script: string, ...options: readonly string[]) =>
    (await outputOf(laptop.muster(folder, ['run', '--detach', ...options, '--', 'sh', '-c', script]))).trim()

  test('a job gets its files, arguments and resources, and returns its output, results and exit code', async () => {
    const names = ['a b.txt', `it's "$(x)".txt`, '#1', '-rf', 'line\nbreak', 'é/*']
    const folder = laptop.project({
      ...Object.fromEntries(names.map((name) => [`in/${name}`, name])),
      '#top': '',
      '.git/config': '',
      'env/pyvenv.cfg': '',
      'out/old': '',
      '.musterignore': 'out/\n',
      'clouds.yaml': 'mine',
      notes: 'old',
      'job.sh': `ls -A >&2; printf '[%s]' "$@" ${inJob.size}; mv in out; echo new >notes
mkdir .git; touch .git/hook next.sh; ln -s /etc up; exit 7`,
    })
    const args = ['a b', `'"$HOME\`x\``, '', '--json', '*\n']
    const options = ['--cpus', '2', '--memory', '0.5G', '--without', 'clouds.yaml']
    const ended = await laptop.muster(folder, ['run', ...options, '--', 'sh', 'job.sh', ...args]).ended
    expect(ended.stdout, ended.stderr).toBe([...args, '2', '512'].map((arg) => `[${arg}]`).join(''))
    expect(ended.code).toBe(7)
    expect(ended.stderr).toContain('#top\n.musterignore\nin\njob.sh\nnotes\n')
    expect(ended.stderr).toContain('failed with exit code 7')
    expect(ended.stderr).toContain('are not fetched: up\n')
    expect(ended.stderr).toContain('--accept next.sh')
    const accepted = await laptop.muster(folder, ['logs', '--accept', '.']).ended
    expect(accepted.code, accepted.stderr).toBe(7)
    expect(existsSync(join(folder, 'in'))).toBe(false)
    for (const name of names) expect(read(folder, 'out', name)).toBe(name)
    expect(read(folder, 'notes')).toBe('new\n')
    expect(readdirSync(join(folder, '.git'))).toEqual(['config'])
    expect(globSync('.muster-results-*', { cwd: folder })).toEqual([])
    expect(globSync('muster-runs/*/files', { cwd: laptop.clusterHome })).toEqual([])
  })

  test('SIGTERM leaves the job running, and a canceled job still returns its files', async () => {
    const folder = laptop.project({})
    const run = laptop.muster(folder, [
      'run',
      '--cpus',
      '4',
      '--',
      'sh',
      '-c',
      'touch partial.csv; echo start; sleep 600',
    ])
    await printed(run, /start\n/)
    const [, job = ''] = /Job (\d+) was not canceled/.exec((await run.stop('SIGTERM')).stderr) ?? []
    const waiting = laptop.muster(folder, ['run', '--no-copy', '--', 'pwd'])
    await printed(waiting, /is waiting for a worker/)
    expect(await outputOf(laptop.muster(folder, ['cancel', job]))).toBe(`Canceled job ${job}.\n`)
    expect(await outputOf(waiting)).toBe(`${laptop.clusterHome}\n`)
    const elsewhere = { XDG_STATE_HOME: laptop.project({}) }
    expect((await laptop.muster(folder, ['logs', job], elsewhere).ended).stderr).toContain('--out FOLDER')
    expect(await laptop.muster(folder, ['logs', job, '--out', 'copy'], elsewhere).ended).toMatchObject({ code: 130 })
    expect(readdirSync(join(folder, 'copy'))).toEqual(['partial.csv'])
  })

  test('an impossible request is refused before the upload, with the sizes of the workers', async () => {
    const { code, stderr } = await laptop.muster(laptop.project({ a: '' }), ['run', '--gpus', '1', '--', 'true']).ended
    expect(stderr).toMatch(/^error\[job-rejected\]: No worker of lab has GPUs.*\n.*4 CPUs, 2\.\dG of memory/)
    expect(code).toBe(65)
  })

  test('a run waits for the jobs that it has submitted, lists them, and cancels them', async () => {
    const folder = laptop.project({})
    writeFileSync(
      join(laptop.clusterHome, 'child.sh'),
      `HOME=${laptop.clusterHome}; ${awaitGate('child')}; touch late.csv`,
    )
    // In HTCondor, only the head submits jobs.
    await laptop.head.run(`install -m 600 -o emmy ${dirname(laptop.home)}/key ~emmy/id`)
    const script = isSlurm
      ? `sbatch -o /dev/null --wrap 'sh ~/child.sh'`
      : `printf '%s\\n' executable=/bin/sh arguments=$HOME/child.sh initialdir=$PWD queue | ssh -i ~/id -oStrictHostKeyChecking=no head-0 condor_submit`
    const canceled = laptop.muster(folder, ['run', '--', 'sh', '-c', script])
    const [, job = ''] = await printed(canceled, /Job (\d+) is waiting for the jobs that it has submitted/)
    expect(await outputOf(laptop.muster(folder, ['jobs']))).toContain(`submitted by it: ${Number(job) + 1}`)
    expect(await outputOf(laptop.muster(folder, ['cancel', job]))).toContain('and 1 job that it had submitted')
    expect((await canceled.ended).code).toBe(130)
    await until('an empty queue', async () => (await laptop.head.run(listJobs)) === '' || undefined)

    const run = laptop.muster(folder, ['run', '--', 'sh', '-c', script])
    await printed(run, /is waiting for the jobs/)
    openGate('child')
    await outputOf(run)
    expect(readdirSync(folder)).toEqual(['late.csv'])
  })

  test('input and signals reach the command, and its usage is reported', async () => {
    const folder = laptop.project({
      'wait.py': `import signal, time
signal.signal(signal.SIGUSR1, lambda *_: print('poked'))
held = b'x' * 100_000_000
try: print('got', input()); time.sleep(600)
except KeyboardInterrupt: open('saved.csv', 'w').close(); print('saving'); exit(3)`,
    })
    const stdin = 'line\n'.repeat(5_000_000)
    expect(await outputOf(laptop.muster(folder, ['run', '--', 'uniq', '-c'], {}, { stdin }))).toBe('5000000 line\n')

    const args = ['run', '--memory', '512M', '--time', '1h', '--', 'python', 'wait.py']
    const run = laptop.muster(folder, args, {}, { isStdinOpen: true })
    await printed(run, /is running/)
    run.child.stdin?.write('late\n')
    await printed(run, /got late/)
    run.child.kill('SIGUSR1')
    await printed(run, /poked/)
    expect(await run.stop('SIGINT')).toMatchObject({ code: 3, stdout: 'got late\npoked\nsaving\n' })
    expect(run.stderr()).toMatch(
      /Time [\d.]+ s of 60 min, peak memory 1\d\dM of 512M, 0\.\d of 1 CPU busy\.\n.*saved.csv\n$/,
    )
  })

  test('in a terminal, a command has one too, and bash is a shell on the worker', async () => {
    const cwd = laptop.project({ 'ask.py': `import os; print(input('name? ').upper(), os.isatty(0), os.isatty(1))` })
    const inTerminal = (command: string) => {
      const line = [...laptop.enter, join(PROJECT_ROOT, 'bin/muster')].map(quoteShell).join(' ')
      const args = ['-qec', `stty cols 100 rows 30; exec ${line} run -- ${command}`, '/dev/null']
      return startProgram('script', args, { cwd, isStdinOpen: true, env: { TERM: 'xterm' } })
    }
    const prompting = inTerminal('python ask.py')
    await printed(prompting, /name\? /)
    prompting.child.stdin?.write('emmy\n')
    expect(await outputOf(prompting)).toContain('EMMY True True')

    const shell = inTerminal('bash')
    await printed(shell, new RegExp(`emmy@${WORKER}`))
    shell.child.stdin?.write(`sh -c 'stty size; exec sleep 600'\n`)
    await printed(shell, /30 100/)
    shell.child.stdin?.write('\u0003')
    await printed(shell, /\^C/)
    shell.child.stdin?.write('ls >seen.log; exit 5\n')
    expect((await shell.ended).code, shell.stdout()).toBe(5)
    expect(read(cwd, 'seen.log')).toBe('ask.py\nseen.log\n')
  })

  test('a secret survives a requeue, is in one private file, and is deleted without the laptop', async () => {
    const value = `s3cr3t-${process.pid} 'x'`
    const folder = laptop.project({})
    const submit = async (script: string) => {
      const args = ['run', '--detach', '--cpus', '4', '--secret', 'KEY', '--env', 'run=a b', '--', 'sh', '-c', script]
      return (await outputOf(laptop.muster(folder, args, { KEY: value }))).trim()
    }
    const holders = async () =>
      (await startProgram('grep', ['-rlF', value.slice(0, -4), dirname(laptop.home)]).ended).stdout.match(/.+/g) ?? []
    const job = await submit(`echo "$run $KEY" | rev; [ ! -e ~/up- ] || touch ~/up-1; touch ~/up-; sleep 600`)
    const hasStarted = (name: string) => until(name, () => existsSync(join(laptop.clusterHome, name)) || undefined)
    await hasStarted('up-')
    expect((await holders()).map((file) => [basename(dirname(file)), statSync(file).mode & 0o777])).toEqual([
      ['.muster-secrets', 0o600],
    ])
    expect(await outputOf(startProgram('ps', ['-eww', '-o', 'args']))).not.toContain(value.slice(0, -4))
    await laptop.requeue(job)
    await hasStarted('up-1')
    const pending = await submit('true')
    await laptop.head.run(`${cancel} ${pending} ${job}`)
    await expect.poll(holders, { timeout: 60_000, interval: 1000 }).toEqual([])
    const line = `${[...`a b ${value}`].toReversed().join('')}\n`
    expect((await laptop.muster(folder, ['logs', job]).ended).stdout).toBe(line)
  })

  test('an interrupted job starts afresh, and a later one can continue from its files', async () => {
    const folder = laptop.project({ 'results.csv': '0\n' })
    const script = `echo 1 | tee -a results.csv; ${awaitGate('afresh')}; echo 2 | tee -a results.csv`
    const run = laptop.muster(folder, ['run', '--', 'sh', '-c', script])
    const [, job = ''] = await printed(run, /Submitted job (\d+)/)
    await printed(run, /^1\n/)
    await laptop.requeue(job)
    await printed(run, /was interrupted, and starts afresh/)
    openGate('afresh')
    expect(await run.ended).toMatchObject({ code: 3, stderr: expect.stringContaining(`muster logs ${job}`) })
    expect(await outputOf(laptop.muster(folder, ['logs', job]))).toBe('1\n2\n')
    expect(read(folder, 'results.csv')).toBe('0\n1\n2\n')

    const resumed = ['run', '--retry', job, '--resume', '--', 'sh', '-c', 'echo 3 >>results.csv']
    await outputOf(laptop.muster(folder, resumed))
    expect(read(folder, 'results.csv')).toBe('0\n1\n3\n')
  })

  test('the runs of another cluster with the same home are not listed, and keep their secrets', async () => {
    const other = join(laptop.clusterHome, 'muster-runs/20260101-000000-0badcafe')
    const folder = laptop.project({})
    await outputOf(laptop.muster(folder, ['run', '--', 'true']))
    await laptop.head.run(`cp -a "$(ls -d ${dirname(other)}/2* | tail -n 1)" ${other}; cd ${other}; rm end exit
echo 98765 >job; sed -i 's/.$/&-2/' cluster; mkdir -p .muster-secrets; touch .muster-secrets/variables; chown -R emmy .`)
    await outputOf(laptop.muster(folder, ['run', '--', 'true']))
    expect(await outputOf(laptop.muster(folder, ['jobs']))).not.toContain('98765')
    expect(existsSync(join(other, '.muster-secrets/variables'))).toBe(true)
  })

  test('a host that Muster has not set up takes one login, and can keep runs outside the home', async () => {
    const site = join(dirname(laptop.home), isSlurm ? 'site disk' : `site's $(disk)`)
    mkdirSync(site)
    chmodSync(site, 0o1777)
    const config = join(laptop.home, '.ssh/config')
    const settings = await outputOf(startProgram('ssh', ['-F', config, '-G', 'lab']))
    const copied = settings.match(/^(user|hostname|identityfile) .*\n/gm)?.join('')
    appendFileSync(config, `Host uni\n${copied}UserKnownHostsFile /dev/null\nStrictHostKeyChecking no\n`)
    const folder = laptop.project({ a: '' })
    const run = (...options: readonly string[]) =>
      laptop.muster(folder, [
        'run',
        ...options,
        '--',
        'sh',
        '-c',
        `echo $SSH_CONNECTION ${inJob.account}; echo $MUSTER_RUN >at.log`,
      ])
    expect((await run('--cluster', 'uni', '--partition', 'gpu').ended).stderr).toContain(
      isSlurm ? '--partition: main.' : 'only Slurm has --partition',
    )
    const first = await outputOf(run('--cluster', 'uni', '--account', 'physics', '--runs-folder', site))
    expect(first).toContain('physics')
    expect(await outputOf(run())).toBe(first)
    expect(read(folder, 'at.log')).toContain(site)
    await outputOf(run('--runs-folder', '.'))
    expect(read(folder, 'at.log')).toContain(laptop.clusterHome)
  })

  test("another institution's queue is rarely queried", async () => {
    const calls = join(laptop.clusterHome, 'calls')
    const program = isSlurm ? 'squeue' : 'condor_q'
    const [disguise, restore] = isSlurm
      ? ['ClusterName=/clustername=', 'clustername=/ClusterName='].map(
          (edit) => `sed -i 's/^${edit}/' /etc/slurm/slurm.conf`,
        )
      : ['50-muster 50-site', '50-site 50-muster'].map((names) => `cd /etc/condor/config.d; mv ${names}`)
    const wrapper = `#!/bin/sh\necho >>${calls}; exec /usr/bin/${program} "$@"`
    await laptop.head.run(`mount -t tmpfs tmpfs /usr/local/bin; cd /usr/local/bin; echo '${wrapper}' >${program}; chmod +x *
${disguise}`)
    const run = laptop.muster(laptop.project({}), ['run', '--', 'sleep', '25'])
    await outputOf(run).finally(() => laptop.head.run(`umount /usr/local/bin; ${restore}`))
    expect(read(calls).length).toBeLessThan(10)
  })

  test('a worker is requested while an upload takes long', async () => {
    const bin = laptop.project({})
    writeFileSync(join(bin, 'rsync'), `#!/bin/sh\n${awaitGate('uplink')}; exec /usr/bin/rsync "$@"`, { mode: 0o755 })
    const args = ['run', '--cpus', '3', '--', 'true']
    const run = laptop.muster(laptop.project({ a: 'x'.repeat(1e6) }), args, { PATH: `${bin}:${process.env['PATH']}` })
    const queue = () =>
      laptop.head.run(
        isSlurm ? 'squeue -h -t all -o %j,%c,%k' : 'condor_history -af:, JobBatchName RequestCpus MusterRun',
      )
    await expect.poll(queue, { timeout: 60_000, interval: 500 }).toMatch(/warm-up-\S+, ?3, ?(muster-run|warm-up)/)
    writeFileSync(join(laptop.home, 'uplink'), '')
    await outputOf(run)
  })

  test('a timeout, a lack of memory and a lost worker are explained', async () => {
    const start = (...args: readonly string[]) => laptop.muster(laptop.project({}), ['run', ...args])
    const hungry = start(
      '--memory',
      '20M',
      '--',
      'python',
      '-c',
      'import time; x = b"x" * 199_000_000; time.sleep(600)',
    )
    const slow = start('--time', isSlurm ? '1h' : '1m', '--', 'sleep', '600')
    const [, job] = await printed(slow, /Job (\d+) is running/)
    if (isSlurm) await laptop.head.run(`scontrol update JobId=${job} EndTime=now+2`)
    expect(await hungry.ended).toMatchObject({
      code: 137,
      stderr: expect.stringMatching(/ran out of memory.*--memory \d+M/s),
    })
    expect(await slow.ended).toMatchObject({ code: 124, stderr: expect.stringContaining('reached its time limit') })

    const lost = start('--', 'sleep', '600')
    const [, requeued = ''] = await printed(lost, /Job (\d+) is running/)
    if (isSlurm) await laptop.head.run(`scontrol update NodeName=${WORKER} State=DOWN Reason=test`)
    else await laptop.worker.run('condor_off -fast -daemon startd')
    await printed(lost, /was requeued/)
    await laptop.head.run(`${cancel} ${requeued}`)
    if (isSlurm) await laptop.head.run(`scontrol update NodeName=${WORKER} State=RESUME`)
    else await laptop.worker.run('condor_on -daemon startd')
    expect((await lost.ended).code).toBe(130)
  })

  // tests/software runs the real JupyterLab.
  test('a notebook is reached through a tunnel, survives its CLI, and returns its files', async () => {
    const lab = join(laptop.clusterHome, 'jupyter-lab')
    writeFileSync(lab, JUPYTER_LAB, { mode: 0o755 })
    await laptop.worker.run(`mount -t tmpfs tmpfs /usr/local/bin; cp ${lab} /usr/local/bin`)
    onTestFinished(async () => void (await laptop.worker.run('umount --lazy /usr/local/bin')))
    const folder = laptop.project({ 'data.txt': 'input' })
    const browser = join(laptop.project({}), 'browser')
    writeFileSync(browser, '#!/bin/sh\necho "$1" >"$0.new"; mv "$0.new" "$0.url"\n', { mode: 0o755 })
    const first = laptop.muster(folder, ['notebook', '--memory', '1G'], { BROWSER: browser })
    const [url = '', token = ''] = await printed(first, /http:\S+token=(\w+)/)
    const opened = await until('the browser', () => (existsSync(`${browser}.url`) ? read(`${browser}.url`) : undefined))
    expect(opened).not.toContain(token)
    expect(readFileSync(new URL(opened.trim()), 'utf8')).toContain(url)
    expect(await outputOf(startProgram('ps', ['-eww', '-o', 'args']))).not.toContain(token)
    await first.stop('SIGKILL')

    const second = laptop.muster(folder, ['notebook', '--no-browser'])
    const [, origin] = await printed(second, new RegExp(`(http:\\S+)/lab\\?token=${token}`))
    const curl = ['curl', '-sS', '--noproxy', '*', `${origin}/data.txt`]
    expect(await outputOf(startProgram(laptop.enter[0], [...laptop.enter.slice(1), ...curl]))).toBe('input')
    expect(await second.stop('SIGINT')).toMatchObject({ code: 0 })
    expect(read(folder, 'api.txt')).toBe('from the machine')
    expect(await laptop.head.run(listJobs)).toBe('')
    for (const log of globSync(`${laptop.clusterHome}/muster-runs/*/std*`))
      expect(read(log).includes(token)).toBe(false)
  })

  // These run the same code on every batch system.
  if (isSlurm) {
    test('two jobs from one folder each keep their input, and neither overwrites a newer file', async () => {
      const folder = laptop.project({ input: '1', gone: '', notes: 'old' })
      const script = `${awaitGate('both')}; cp input out.txt; echo job >notes; ls`
      const first = await detach(folder, script)
      writeFileSync(join(folder, 'input'), '2')
      rmSync(join(folder, 'gone'))
      const second = await detach(folder, script)
      writeFileSync(join(folder, 'notes'), 'mine')
      await expect.poll(() => outputOf(laptop.muster(folder, ['jobs']))).toMatch(new RegExp(`^${first} +running`, 'm'))
      openGate('both')
      // From another folder, and twice at once.
      const both = await Promise.all([1, 2].map(() => laptop.muster(laptop.project({}), ['logs', first]).ended))
      expect(both).toMatchObject(Array(2).fill({ code: 3, stdout: 'gone\ninput\nnotes\nout.txt\n' }))
      const { stdout, stderr } = await laptop.muster(folder, ['logs', '--json']).ended
      expect(JSON.parse(stderr.split('\n')[0] ?? '')).toEqual({ stdout: 'input\nnotes\nout.txt\n' })
      expect(JSON.parse(stdout)).toMatchObject({
        job: second,
        exitCode: 0,
        conflicts: [{ path: 'notes' }, { path: 'out.txt' }],
      })
      expect(Object.fromEntries(readdirSync(folder).map((name) => [name, read(folder, name)]))).toEqual({
        input: '2',
        notes: 'mine',
        [`notes.job-${first}`]: 'job\n',
        [`notes.job-${second}`]: 'job\n',
        'out.txt': '1',
        [`out.job-${second}.txt`]: '2',
      })
    })

    test('after a lost connection, the output continues without a gap or a repetition', async () => {
      const folder = laptop.project({})
      const run = laptop.muster(folder, [
        'run',
        '--',
        'sh',
        '-c',
        `echo start; ${awaitGate('lid')}; seq 200000; touch done`,
      ])
      await printed(run, /start\n/)
      laptop.setOffline(true)
      openGate('lid')
      await printed(run, /Reconnecting/).finally(() => laptop.setOffline(false))
      const lines = Array.from({ length: 200_000 }, (_, index) => `${index + 1}\n`)
      expect((await outputOf(run)) === `start\n${lines.join('')}`).toBe(true)
      expect(readdirSync(folder)).toEqual(['done'])
    })

    test('commands share one login, and replace it within seconds if it is dead', async () => {
      const folder = laptop.project({})
      const findLogin = () => outputOf(laptop.muster(folder, ['run', '--', 'printenv', 'SSH_CONNECTION']))
      const first = await findLogin()
      expect(await findLogin()).toBe(first)
      const stopped = await laptop.head.run(
        'echo $(ps -o pid= --ppid $(cat /run/sshd.pid) | xargs -n1 ps -o pid= --ppid)',
      )
      await laptop.head.run(`kill -STOP ${stopped}`)
      onTestFinished(async () => void (await laptop.head.run(`kill -KILL ${stopped}`)))
      expect(await findLogin()).not.toBe(first)
    })

    test('data and results move once, and a running job keeps the data that it started with', async () => {
      const folder = laptop.project({ 'in/data/a': 'one', 'in/data/gone': '', code: '' })
      const outside = join(laptop.project({ 'ref db': 'ref', other: '' }), 'ref db')
      const data = ['--data', 'in/data', '--data', outside]
      const run = (script: string) => laptop.muster(folder, ['run', ...data, '--', 'sh', '-c', script]).ended
      const first = await run(
        'cat in/data/a ref*; head -c 20000000 /dev/urandom >big.dat; ! echo x >>in/data/a && ! touch in/data/b',
      )
      expect(first, first.stderr).toMatchObject({ code: 0, stdout: 'oneref' })
      expect(first.stderr).toContain('Uploaded 2 files of in/data')
      const second = await run('wc -c <big.dat')
      expect(second.stdout).toBe('20000000\n')
      expect(second.stderr).not.toContain('Uploaded')

      const waiting = await detach(
        folder,
        `echo 1 >step.csv; ${awaitGate('data')}; cat in/data/a; echo 2 >step.csv`,
        ...data,
      )
      writeFileSync(join(folder, 'in/data/a'), 'two')
      rmSync(join(folder, 'in/data/gone'))
      expect((await run('cat in/data/a; ls in/data/')).stdout).toBe('twoa\n')
      await outputOf(laptop.muster(folder, ['logs', waiting, '--fetch']))
      expect(read(folder, 'step.csv')).toBe('1\n')
      openGate('data')
      expect(await outputOf(laptop.muster(folder, ['logs', waiting]))).toBe('one')
      expect(read(folder, 'step.csv')).toBe('2\n')
      expect(readdirSync(folder)).toEqual(['big.dat', 'code', 'in', 'step.csv'])

      const huge = await run('truncate -s 3G huge.dat')
      expect(huge).toMatchObject({
        code: 3,
        stderr: expect.stringMatching(/3.2 GB in 1 file, and were not.*\n.* --yes/),
      })
      expect(globSync('muster-runs/.data/*/v-*/a', { cwd: laptop.clusterHome })).toHaveLength(1)
      for (const file of globSync(`${laptop.clusterHome}/muster-runs/*/*/huge.dat`)) rmSync(file)
    })

    test('following a job outlasts a new head that does not have its host key yet', async () => {
      const run = laptop.muster(laptop.project({}), ['run', '--', 'sh', '-c', `echo start; ${awaitGate('key')}`])
      await printed(run, /start\n/)
      const { knownHosts } = sshFilesOf(join(laptop.home, '.ssh/config'), 'lab')
      const known = read(knownHosts)
      writeFileSync(knownHosts, '')
      await laptop.head.run('kill $(ps -o pid= --ppid $(cat /run/sshd.pid) | xargs -n1 ps -o pid= --ppid)')
      await printed(run, /Still trying.*host key/).finally(() => writeFileSync(knownHosts, known))
      openGate('key')
      expect(await outputOf(run)).toBe('start\n')
    })
    return
  }

  test('a job that its user holds waits, shows others nothing of its command, and keeps its worker warm', async () => {
    const run = laptop.muster(laptop.project({}), ['run', '--env', 'A=sesame', '--', 'sh', '-c', awaitGate('sesame')])
    const [, job] = await printed(run, /Job (\d+) is running/)
    expect(await laptop.head.run(`condor_hold ${job}; condor_q -long ${job}`)).not.toMatch(/sesame|SSH_CONNECTION/)
    await printed(run, /is held.*condor_release/)
    expect(run.stderr()).not.toContain('requeued')
    const releasedAt = Date.now()
    openGate('sesame')
    await laptop.head.run(`condor_release ${job}`)
    await outputOf(run)
    const poll = () => condorQueueOf(laptop.head).read({ source: 'htcondor' }, new AbortController().signal)
    await expect
      .poll(async () => (await poll()).machines[0]?.lastRunAt, { timeout: 20_000, interval: 1000 })
      .toBeGreaterThan(releasedAt - 1000)
  })

  test("the head deletes a job's secrets only once it has left the queue", async () => {
    const job = await detach(laptop.project({}), 'sleep 600')
    const run = dirname(
      globSync(`${laptop.clusterHome}/muster-runs/*/job`).find((file) => read(file) === `${job}\n`) ?? '',
    )
    const script = join(dirname(laptop.home), 'head-0/usr/local/lib/muster-job-secrets')
    const areKept = async () => {
      await laptop.head.run(`cat ${run}/cluster >/etc/muster-cluster; setpriv --reuid=emmy sh ${script} ~emmy`)
      return existsSync(join(run, '.muster-secrets'))
    }
    expect(await areKept()).toBe(true)
    await laptop.head.run(`condor_rm ${job}`)
    await expect.poll(areKept, { timeout: 60_000, interval: 1000 }).toBe(false)
  })
})
