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

  test("is git's top without a terminal, and the nearer .musterignore still applies", async () => {
    const { muster } = createRepository()
    expect((await muster(['run', '--', 'sh', '-c', 'ls .. .'], 'local/analysis')).stdout).toBe(
      '.:\n\n..:\nanalysis\ndata\n',
    )
  })

  test("is not git's top if that is large, unless she names it", async () => {
    const { root, muster } = createRepository()
    truncateSync(join(root, 'local/data/in.csv'), 2e9)
    expect(await muster(['run', ...LIST], 'local/analysis')).toMatchObject({
      stdout: 'analysis\n',
      stderr: expect.stringContaining('add --project ..'),
    })
    truncateSync(join(root, 'local/data/in.csv'), 1)
    await muster(['run', '--project', '..', '--', 'true'], 'local/analysis')
    expect((await muster(['run', ...LIST], 'local/analysis', [])).stdout).toMatch(/data/)
  })

  test.each([
    ['y', true],
    ['n', false],
  ])('is asked for once, with both sizes, and the reply %s holds', async (reply, hasData) => {
    const { muster } = createRepository()
    const { stderr } = await muster(['run', '--', 'true'], 'local/analysis', [reply])
    expect(stderr).toMatch(/local \(\d+ B in 2 files\)\n.*analysis \(\d+ B in 1 file\)/)
    const again = await muster(['run', ...LIST], 'local/analysis', [])
    expect([again.stdout.includes('data'), again.stderr.includes('[y/N]')]).toEqual([hasData, false])
  })

  test.each(['analysis', 'drafts'])('is %s alone if git tracks nothing there', async (folder) => {
    const { muster } = createRepository('data')
    const { stdout, stderr } = await muster(['run', ...LIST], `local/${folder}`)
    expect(stdout).toBe(`${folder}\n`)
    expect(stderr).toContain('add --project ..')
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
    await muster(command, 'local/code', ['y'])
    expect(read('local/figures/table.csv')).toBe('new')
  })

  test('can be the folder above if a script computes a path into that', async () => {
    const { write, muster } = createCluster()
    const script = 'import pathlib\nprint(len(list((pathlib.Path(__file__).resolve().parents[1] / "data").glob("*"))))'
    write({ 'local/code/count.py': script, 'local/data/in.csv': '1' })
    const command = ['run', '--software', 'none', '--', 'python3', 'count.py']
    expect((await muster(command, 'local/code')).stderr).toMatch(
      /use \.\.\/data, which it does not get.*--project \.\./,
    )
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
    const { stderr } = await run(
      'cd results; printf new | tee loss.csv >new.csv; rm gone.csv',
      ...ALLOW,
      '--yes',
      '--accept',
      '..',
    )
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
    expect((await run('touch results/numpy.py', '--allow-write', '../disk')).stderr).toContain(
      '--accept ../disk/numpy.py',
    )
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
    await run(script, '--data', '../disk', '--data', 'results', '--allow-write', '../disk')
    expect(list('disk')).toEqual(['gone.csv', 'loss.csv', 'old.ckpt'])
  })
})
