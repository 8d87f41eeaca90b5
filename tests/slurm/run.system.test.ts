import { existsSync, globSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { canUseConda, hasProgram } from '../capabilities.ts'
import { outputOf, type RunningProgram, startProgram } from '../program.ts'
import { until } from '../until.ts'
import { type Laptop, startLaptop, WORKER } from './laptop.ts'
import { slurmMissing } from './slurm-machine.ts'

const JUPYTERLAB = 'jupyterlab=4'

describe.skipIf(slurmMissing() !== undefined || !hasProgram('sshd'))('jobs from a laptop', { timeout: 300_000 }, () => {
  let laptop: Laptop
  beforeAll(async () => {
    laptop = await startLaptop()
  }, 180_000)
  afterAll(() => laptop?.[Symbol.asyncDispose]())

  const read = (...path: readonly string[]) => readFileSync(join(...path), 'utf8')
  const printed = (program: RunningProgram, pattern: RegExp) =>
    until(String(pattern), () => {
      const text = program.stdout() + program.stderr()
      if (!pattern.test(text) && program.child.exitCode !== null) throw new Error(`it has exited:\n${text}`)
      return pattern.exec(text) ?? undefined
    })
  /** Jobs wait for a gate with this command. */
  const awaitGate = (name: string) => `until [ -e ~/${name} ]; do sleep 0.1; done`
  const openGate = (name: string) => writeFileSync(join(laptop.clusterHome, name), '')
  const detach = async (folder: string, script: string, ...options: readonly string[]) =>
    (await outputOf(laptop.muster(folder, ['run', '--detach', ...options, '--', 'sh', '-c', script]))).trim()

  /** Stands in for PyPI: a folder with a wheel named jupyterlab, whose command runs `program`. */
  async function makeIndex(program: string): Promise<string> {
    const cwd = laptop.project({
      'launch.py': `import os, sys\ndef main(): os.execv("${program}", sys.argv)\n`,
      'jupyterlab-4.dist-info/METADATA': 'Metadata-Version: 2.1\nName: jupyterlab\nVersion: 4\n',
      'jupyterlab-4.dist-info/WHEEL': 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\n',
      'jupyterlab-4.dist-info/RECORD': '',
      'jupyterlab-4.dist-info/entry_points.txt': '[console_scripts]\njupyter-lab = launch:main\n',
    })
    const wheel = join(laptop.clusterHome, 'jupyterlab-4-py3-none-any.whl')
    await outputOf(startProgram('python3', ['-m', 'zipfile', '-c', wheel, ...readdirSync(cwd)], { cwd }))
    return laptop.clusterHome
  }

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
      'job.sh': `ls -A >&2; printf '[%s]' "$@" "$SLURM_CPUS_PER_TASK" "$SLURM_MEM_PER_NODE"; mv in out; echo new >notes
mkdir .git; touch .git/hook lab.yaml; exit 7`,
    })
    const args = ['a b', `'"$HOME\`x\``, '', '--json', '*\n']
    const ended = await laptop.muster(folder, ['run', '--cpus', '2', '--mem', '0.5G', '--', 'sh', 'job.sh', ...args])
      .ended
    expect(ended.stdout, ended.stderr).toBe([...args, '2', '512'].map((arg) => `[${arg}]`).join(''))
    expect(ended.code).toBe(7)
    expect(ended.stderr).toContain('#top\n.musterignore\nin\njob.sh\nnotes\n')
    expect(ended.stderr).toContain('failed with exit code 7')
    expect(ended.stderr).toContain('Credentials are not copied: clouds.yaml')
    expect(ended.stderr).toMatch(/\.muster-review-\d+: lab\.yaml, out\/-rf\n/)
    for (const name of names) expect(read(folder, 'in', name)).toBe(name)
    for (const name of names.filter((one) => one !== '-rf')) expect(read(folder, 'out', name)).toBe(name)
    expect(read(folder, 'notes')).toBe('new\n')
    expect(readdirSync(join(folder, '.git'))).toEqual(['config'])
    expect(globSync('.muster-results-*', { cwd: folder })).toEqual([])
    expect(globSync('muster-runs/*/files', { cwd: laptop.clusterHome })).toEqual([])
  })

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
    const outputs = [1, 2].map(() => outputOf(laptop.muster(laptop.project({}), ['logs', first])))
    expect(await Promise.all(outputs)).toEqual(Array(2).fill('gone\ninput\nnotes\nout.txt\n'))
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

  test('Ctrl-C without a terminal leaves the job running, and a canceled job still returns its files', async () => {
    const folder = laptop.project({})
    const run = laptop.muster(folder, ['run', '--cpus', '4', '--', 'sh', '-c', 'touch partial; echo start; sleep 600'])
    await printed(run, /start\n/)
    const [, job = ''] = /Job (\d+) was not canceled/.exec((await run.stop('SIGINT')).stderr) ?? []
    const waiting = laptop.muster(folder, ['run', '--no-copy', '--', 'pwd'])
    await printed(waiting, /is waiting for a worker/)
    expect(await outputOf(laptop.muster(folder, ['cancel', job]))).toBe(`Canceled job ${job}.\n`)
    expect(await outputOf(waiting)).toBe(`${laptop.clusterHome}\n`)
    const elsewhere = { XDG_STATE_HOME: laptop.project({}) }
    expect((await laptop.muster(folder, ['logs', job], elsewhere).ended).stderr).toContain('--to FOLDER')
    expect(await laptop.muster(folder, ['logs', job, '--to', 'copy'], elsewhere).ended).toMatchObject({ code: 130 })
    expect(readdirSync(join(folder, 'copy'))).toEqual(['partial'])
  })

  test('an impossible request is refused before the upload, with the sizes of the workers', async () => {
    const { code, stderr } = await laptop.muster(laptop.project({ a: '' }), ['run', '--gpus', '1', '--', 'true']).ended
    expect(stderr).toMatch(/^error\[job-rejected\]: No worker of lab is large enough.*\n.*4 CPUs, 2\.\dG of memory/)
    expect(code).toBe(65)
  })

  test('the results of a job that a job has submitted are not deleted', async () => {
    const folder = laptop.project({})
    const script = `sbatch -o /dev/null --wrap '${awaitGate('child')}; touch late'`
    const { stderr } = await laptop.muster(folder, ['run', '--', 'sh', '-c', script]).ended
    expect(stderr).toContain('Other jobs may still be writing')
    openGate('child')
    await until('an empty queue', async () => (await laptop.head.run('squeue -h')) === '' || undefined)
    await outputOf(laptop.muster(folder, ['logs']))
    expect(readdirSync(folder)).toEqual(['late'])
  })

  test('a timeout, a lack of memory and a lost worker are explained', async () => {
    const start = (...args: readonly string[]) => laptop.muster(laptop.project({}), ['run', ...args])
    const hungry = start('--mem', '20M', '--', 'python', '-c', 'import time; x = b"x" * 99_000_000; time.sleep(600)')
    const slow = start('--time', '1h', '--', 'sleep', '600')
    const [, job] = await printed(slow, /Job (\d+) is running/)
    await laptop.head.run(`scontrol update JobId=${job} EndTime=now+2`)
    expect(await hungry.ended).toMatchObject({ code: 137, stderr: expect.stringContaining('ran out of memory') })
    expect(await slow.ended).toMatchObject({ code: 124, stderr: expect.stringContaining('reached its time limit') })

    const lost = start('--', 'sleep', '600')
    const [, requeued = ''] = await printed(lost, /Job (\d+) is running/)
    await laptop.head.run(`scontrol update NodeName=${WORKER} State=DOWN Reason=test`)
    await printed(lost, /was requeued/)
    await laptop.head.run(`scancel ${requeued}; scontrol update NodeName=${WORKER} State=RESUME`)
    expect((await lost.ended).code).toBe(130)
  })

  test.skipIf(!canUseConda())(
    'a notebook is installed, is reached through a tunnel, survives its CLI, and returns its files',
    async () => {
      const prefix = join(
        process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'),
        'muster',
        JUPYTERLAB.replace('=', '-'),
      )
      if (!existsSync(join(prefix, 'complete'))) {
        rmSync(prefix, { recursive: true, force: true })
        await outputOf(
          startProgram('micromamba', [
            'create',
            '--yes',
            '--quiet',
            '--prefix',
            prefix,
            '--channel',
            'conda-forge',
            JUPYTERLAB,
          ]),
        )
        writeFileSync(join(prefix, 'complete'), '')
      }
      const index = await makeIndex(join(prefix, 'bin/jupyter-lab'))
      writeFileSync(join(laptop.clusterHome, '.profile'), `export PIP_NO_INDEX=1 PIP_FIND_LINKS=${index}\n`)
      const folder = laptop.project({ 'data.txt': 'input' })
      const browser = join(laptop.project({}), 'browser')
      writeFileSync(browser, '#!/bin/sh\necho "$1" >"$0.new"; mv "$0.new" "$0.url"\n', { mode: 0o755 })
      const first = laptop.muster(folder, ['notebook', '--mem', '1G'], { BROWSER: browser })
      const [url = '', token = ''] = await printed(first, /http:\S+token=(\w+)/)
      expect(first.stderr()).toContain('Installing JupyterLab')
      const opened = await until('the browser', () =>
        existsSync(`${browser}.url`) ? read(`${browser}.url`) : undefined,
      )
      expect(opened).not.toContain(token)
      expect(readFileSync(new URL(opened.trim()), 'utf8')).toContain(url)
      expect(await outputOf(startProgram('ps', ['-eww', '-o', 'args']))).not.toContain(token)
      await first.stop('SIGKILL')

      const second = laptop.muster(folder, ['notebook', '--no-browser'])
      const [, origin] = await printed(second, new RegExp(`(http:\\S+)/lab\\?token=${token}`))
      const request = (path: string, ...args: readonly string[]) =>
        outputOf(
          startProgram(laptop.enter[0], [
            ...laptop.enter.slice(1),
            'curl',
            '-sS',
            '--noproxy',
            '*',
            ...args,
            `${origin}/api/contents/${path}`,
          ]),
        )
      const authorized = ['-H', `Authorization: token ${token}`]
      expect(await request('data.txt')).toContain('Forbidden')
      expect(JSON.parse(await request('data.txt', ...authorized))).toMatchObject({ content: 'input' })
      await request(
        'saved.txt',
        ...authorized,
        '-X',
        'PUT',
        '-d',
        JSON.stringify({ type: 'file', format: 'text', content: 'work' }),
      )
      expect(await second.stop('SIGINT')).toMatchObject({ code: 0 })
      expect(read(folder, 'saved.txt')).toBe('work')
      expect(await laptop.head.run('squeue -h')).toBe('')
      for (const log of globSync(`${laptop.clusterHome}/muster-runs/*/std*`))
        expect(read(log).includes(token)).toBe(false)
    },
  )
})
