import { execFileSync } from 'node:child_process'
import { existsSync, globSync, readdirSync, symlinkSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { planJob } from '@muster/jobs/submit/plan-job.ts'
import { describe, expect, type TestOptions, test } from 'vitest'
import { createCluster } from './cluster.ts'

const TAGS: TestOptions = { tags: ['rsync', 'python3', 'git'], timeout: 60_000 }

describe('the project', TAGS, () => {
  const LIST = ['--', 'sh', '-c', 'ls ..']

  /** A repository with `data/`, and a project file in `analysis/`. */
  function createRepository(tracked = '.') {
    const cluster = createCluster()
    cluster.write({
      'local/data/in.csv': '1',
      'local/analysis/.musterignore': 'private\n../drafts/',
      'local/analysis/private': '',
    })
    cluster.write({ 'local/drafts/a': '' })
    execFileSync('sh', ['-ec', `git init -q; git add ${tracked}`], { cwd: join(cluster.root, 'local') })
    return cluster
  }

  test('is the nearest one, without a question, unless she names another', async () => {
    const { muster } = createRepository()
    expect((await muster(['run', ...LIST], 'local/analysis')).stdout).toBe('analysis\n')
    await muster(['run', '--project', '..', '--', 'true'], 'local/analysis')
    // The nearer .musterignore still applies.
    const { stdout } = await muster(['run', '--', 'sh', '-c', 'ls .. .'], 'local/analysis')
    expect(stdout).toBe('.:\n\n..:\nanalysis\ndata\n')
  })

  test.each([
    ['y', 'cat ../data/in.csv', 'data'],
    ['n', 'cat ../data/in.csv', undefined],
    ['y', 'ls "$(dirname "$PWD")/data"', 'data'],
  ])('is asked for once if a script reaches above it, and the reply %s to %s holds', async (reply, script, above) => {
    const { write, muster } = createRepository()
    write({ 'local/analysis/job.sh': `${script} >/dev/null; ls .. | grep data`, 'local/analysis/.env': 'A=1' })
    const command = ['run', '--', 'sh', 'job.sh']
    expect((await muster(command, 'local/analysis')).stderr).toContain('"--allow .env --project .."')
    const { stderr } = await muster(command, 'local/analysis', [reply])
    expect(stderr).toMatch(/local +the folder above, \d+ B in 4 files: the job seems to use \.\.\/data/)
    expect(stderr.match(/would lack/g)).toHaveLength(1)
    const again = await muster(command, 'local/analysis')
    expect([again.stdout.trim() || undefined, again.stderr.includes('would lack')]).toEqual([above, false])
  })

  test("is not offered as git's top if that is large", async () => {
    const { root, muster } = createRepository()
    truncateSync(join(root, 'local/data/in.csv'), 2e9)
    const { stderr } = await muster(['run', '--', 'cat', '../data/in.csv'], 'local/analysis')
    expect(stderr).toMatch(/"--allow \S+in.csv".*add --project \.\. instead/)
  })

  test.each(['analysis', 'drafts'])('is %s alone if git tracks nothing there', async (folder) => {
    const { muster } = createRepository('data')
    expect((await muster(['run', ...LIST], `local/${folder}`)).stdout).toBe(`${folder}\n`)
  })

  test('grows to a package around it only after a yes', async () => {
    const { write, muster } = createRepository()
    write({ 'local/setup.py': '', 'local/analysis/requirements.txt': '-e ..' })
    expect((await muster(['run', ...LIST], 'local/analysis')).stderr).toMatch(/would lack \S+local \(outside/)
  })

  test('has the software of the nearest project file', async () => {
    const { root, write, deps } = createRepository()
    write({
      'local/requirements.txt': 'outer',
      'local/analysis/requirements.txt': 'inner',
      'local/analysis/setup.py': '',
    })
    const environment = { ...deps.environment, workingFolder: join(root, 'local/analysis') }
    const { gate, software } = await planJob({ ...deps, environment }, 'lab', {
      argv: ['true'],
      flags: { project: '..' },
    })
    expect([gate.root, software.source]).toEqual([join(root, 'local'), 'analysis/requirements.txt'])
    expect(JSON.parse(software.files.get('plan.json') ?? '')).toMatchObject({ root: 'analysis', isPackage: true })
  })

  test.each(['..', '../other'])('cannot be %s', async (folder) => {
    const { write, run } = createCluster()
    write({ 'other/a': '' })
    await expect(run('true', '--project', folder)).rejects.toThrow('cannot be the project')
  })

  test('can be the folder above without git, if a script reaches into that', async () => {
    const { write, read, muster } = createCluster()
    write({
      'local/code/job.sh': 'cp ../data/in.csv ../figures/table.csv',
      'local/data/in.csv': 'new',
      'local/figures/table.csv': 'old',
    })
    const command = ['run', '--', 'sh', 'job.sh']
    expect((await muster(command, 'local/code')).stderr).toContain('add --project .. instead')
    await muster(['run', '--project', '..', ...command.slice(1)], 'local/code')
    expect(read('local/figures/table.csv')).toBe('new')
  })

  test('gets a folder beside it if a script computes a path into that', async () => {
    const { write, muster } = createCluster()
    const script = 'import pathlib\nprint(len(list((pathlib.Path(__file__).resolve().parents[1] / "data").glob("*"))))'
    write({ 'local/code/count.py': script, 'local/data/in.csv': '1' })
    const command = ['run', '--software', 'none', '--', 'python3', 'count.py']
    expect((await muster(command, 'local/code')).stderr).toMatch(/data \(.*count.py seems to use it.*--project \.\./s)
    expect((await muster(command, 'local/code', ['y'])).stdout).toMatch(/^1\r?$/m)
  })

  test('is not doubted because of a name that it has itself', async () => {
    const { write, muster } = createCluster()
    write({ 'local/code/job.sh': 'ls "data"', 'local/code/data/in.csv': '1', 'local/data/other.csv': '2' })
    expect((await muster(['run', '--', 'sh', 'job.sh'], 'local/code')).stderr).not.toContain('--project')
  })
})

describe('a folder outside the project', TAGS, () => {
  const ALLOW = ['--allow', '../disk']

  function createLinked() {
    const cluster = createCluster()
    cluster.write({ 'disk/old.ckpt': '', 'disk/gone.csv': '', 'disk/loss.csv': 'old' })
    symlinkSync('../disk', join(cluster.root, 'local/results'))
    return { ...cluster, list: (folder: string) => readdirSync(join(cluster.root, folder)).toSorted() }
  }

  test('gets its results after a separate yes, even if it is large', async () => {
    const { root, list, read, run, muster } = createLinked()
    truncateSync(join(root, 'disk/old.ckpt'), 60e6)
    const script = 'cd results; printf new | tee loss.csv >new.csv; rm gone.csv'
    const { stderr } = await muster(['run', ...ALLOW, '--yes', '--accept', '..', '--', 'sh', '-ec', script])
    expect(stderr).toMatch(/--allow-write '?\/.*\/disk/)
    expect([list('disk'), read('disk/loss.csv')]).toEqual([['gone.csv', 'loss.csv', 'old.ckpt'], 'old'])
    await muster(['logs'], 'local', ['y'])
    expect([list('disk'), read('disk/loss.csv'), list('local')]).toEqual([
      ['loss.csv', 'new.csv', 'old.ckpt'],
      'new',
      ['results'],
    ])
    expect((await run('printf 1 >results/old.ckpt')).stderr).toContain('results is up to date')
    expect(read('disk/old.ckpt')).toBe('1')
  })

  test('takes code only after a yes, like her own folders', async () => {
    const { root, run } = createLinked()
    await expect(run('touch results/numpy.py', '--allow-write', '../disk')).rejects.toThrow('--accept ../disk/numpy.py')
    expect(existsSync(join(root, 'disk/numpy.py'))).toBe(false)
  })

  test('gets no other file than the one that she has allowed', async () => {
    const { root, list, read, muster } = createLinked()
    const options = ['--allow-write', '../disk/loss.csv']
    execFileSync('rm', [join(root, 'local/results')])
    await muster([
      'run',
      ...options,
      '--',
      'sh',
      '-c',
      'printf new | tee ../disk/loss.csv $(dirname $0)/more.csv',
      '../disk/loss.csv',
    ])
    expect([list('disk'), read('disk/loss.csv')]).toEqual([['gone.csv', 'loss.csv', 'old.ckpt'], 'new'])
    expect(globSync('job-1/outside/disk/*', { cwd: join(root, 'local') })).toEqual(['job-1/outside/disk/more.csv'])
  })

  test('stays read-only with --data', async () => {
    const { list, run } = createLinked()
    const script = 'rm results ../disk; mkdir results ../disk; touch results/a.csv ../disk/a.csv'
    const options = ['--data', '../disk', '--data', 'results', '--allow-write', '../disk']
    await expect(run(script, ...options)).rejects.toThrow('never written')
    expect(list('disk')).toEqual(['gone.csv', 'loss.csv', 'old.ckpt'])
  })
})
