import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, type TestOptions, test } from 'vitest'
import { createCluster } from './cluster.ts'

const QUEUED = ['--detach', '--sbatch=--hold']
const TAGS: TestOptions = { tags: ['rsync', 'python3'], timeout: 60_000 }

function createProject(files: Readonly<Record<string, string>> = {}) {
  const cluster = createCluster()
  const { root, write } = cluster
  write(Object.fromEntries(Object.entries(files).map(([path, text]) => [`local/${path}`, text])))
  const onCluster = (pattern: string) => globSync(`${root}/cluster/muster-runs/${pattern}`)
  return {
    ...cluster,
    onCluster,
    list: (folder = '') => readdirSync(join(root, 'local', folder)).toSorted(),
    remove: (path: string) => rmSync(join(root, 'local', path), { recursive: true }),
    start: (job: number) => execFileSync('bash', [join(root, `cluster/queue/${job}`)]),
    purge(pattern: string): void {
      expect(onCluster(pattern)).not.toEqual([])
      for (const path of onCluster(pattern)) rmSync(path, { recursive: true })
    },
    /** Changes the program on the cluster for the next commands, as its administrator could. */
    tamper(file: string, text: string, replacement: string): void {
      const [path = ''] = onCluster(`.program/*/muster/${file}`)
      expect(readFileSync(path, 'utf8')).toContain(text)
      writeFileSync(path, readFileSync(path, 'utf8').replace(text, replacement))
    },
  }
}

describe("a project's next job", TAGS, () => {
  test('gets what she then has, at the same path, and no fetched file is uploaded again', async () => {
    const { read, write, run } = createProject({ 'model.py': 'old\n', '.musterignore': 'work/', 'work/private': '' })
    const show = 'pwd; cat model.py; stat -c "%n %Y %a" model.py .snakemake/record work/* big.dat'
    const first = await run(
      `mkdir .snakemake work; echo new | tee model.py .snakemake/record >work/a.csv; truncate -s 2M big.dat; ${show}`,
      ...['--accept', 'model.py'],
    )
    expect(first.stderr).not.toContain('warning')
    expect(read('local/model.py')).toBe('new\n')
    expect(await run(show)).toMatchObject({ stdout: first.stdout, stderr: expect.stringContaining('is up to date') })
    write({ 'local/work/a.csv': 'own\n' })
    expect((await run('cat work/*')).stdout).toBe('own\n')
  })

  test('builds again after she has deleted the program', async () => {
    const { write, remove, run } = createProject({ 'sim.c': 'old' })
    const build = '[ -e sim ] || cp sim.c sim; cat sim'
    await run(build)
    write({ 'local/sim.c': 'new' })
    expect((await run(build)).stdout).toBe('old')
    remove('sim')
    expect((await run(build)).stdout).toBe('new')
  })

  test('sees an edit that was made while the last one waited as newer than its results', async () => {
    const { root, write, run, muster, start } = createProject({ 'sim.c': 'old' })
    await run('cp sim.c sim.o', '--accept', '.', ...QUEUED)
    write({ 'local/sim.c': 'new' })
    start(1)
    await muster(['logs'])
    execFileSync('sh', ['-c', '[ sim.c -nt sim.o ]'], { cwd: join(root, 'local') })
    expect((await run('cat sim.o; [ sim.o -nt sim.c ] || cp sim.c sim.o; cat sim.o')).stdout).toBe('oldnew')
    await run('[ sim.o -nt sim.c ]')
  })

  test('sees such an edit after a fetch from a running job too, and only those that look older are touched', async () => {
    const { root, write, run, muster, onCluster } = createProject({ 'sim.c': 'old', 'later.c': 'old' })
    await run('true', ...QUEUED)
    write({ 'local/sim.c': 'new', 'local/later.c': 'new' })
    utimesSync(join(root, 'local/sim.c'), 1e9, 1e9)
    const result = `${onCluster('*/files')[0]}/sim.out`
    writeFileSync(result, 'old')
    utimesSync(result, 1e9 + 1, 1e9 + 1)
    const timeOf = (path: string) => statSync(join(root, 'local', path)).mtimeMs
    const later = timeOf('later.c')
    await muster(['logs', '--fetch'])
    expect(timeOf('later.c')).toBe(later)
    await run('[ sim.c -nt sim.out ]')
  })

  test.each([
    'chmod u+w data/a.csv; printf job >data/a.csv; touch -d @1000000000.5 data/a.csv',
    'chmod u+w data/; rm -f data/a.csv; printf job >data/b.csv',
    'chmod u+w data/a.csv',
  ])('gets her --data, write-protected, after: %s', async (damage) => {
    const { root, run } = createProject({ 'data/a.csv': 'own' })
    utimesSync(join(root, 'local/data/a.csv'), 1e9, 1e9)
    const show = () => run('cat data/*; stat -c " %n %a" data/*', '--data', 'data')
    await run(damage, '--data', 'data')
    expect((await show()).stdout).toBe('own data/a.csv 444\n')
    expect((await show()).stderr).toContain('data is up to date')
  })

  test('works in a private copy while another one is queued, and takes the path of one that has ended', async () => {
    const { read, run, muster, start } = createProject()
    const usual = (await run('echo built >state.txt; pwd')).stdout
    await run('cat state.txt >seen.txt; ln -s "$PWD/seen.txt" seen.csv', ...QUEUED)
    expect((await run('echo changed >state.txt; pwd')).stdout).not.toBe(usual)
    start(2)
    expect((await run('pwd')).stdout).toBe(usual)
    await muster(['logs', '2'])
    expect(read('local/seen.csv')).toBe('built\n')
  })

  test('gets the environments and repositories of earlier ones, until she deletes the folder that holds them', async () => {
    const { root, list, remove, run, purge } = createProject()
    const files = 'build/env/pyvenv.cfg lib/.git/HEAD node_modules/a node_modules/b'
    await run(`mkdir -p build/env lib/.git node_modules; touch ${files}`)
    expect([list(), list('build'), list('lib')]).toEqual([['build', 'lib'], [], []])
    await run(`ls ${files}; rm node_modules/b`)
    remove('build')
    mkdirSync(join(root, 'local/build'))
    expect((await run('find . -type f | sort; rm -r node_modules')).stdout).toBe('./lib/.git/HEAD\n./node_modules/a\n')
    purge('.projects/*/kept/lib')
    expect(await run('ls')).toMatchObject({
      stdout: 'build\nlib\n',
      stderr: expect.stringContaining('made lib/.git, which lab no longer has'),
    })
  })

  test('follows one question on a terminal', async () => {
    const { list, muster } = createProject()
    const { stderr } = await muster(['run', '--', 'touch', 'a.py', 'b.sh', 'clouds.yaml'], 'local', ['y'])
    expect(stderr.match(/\[y\/N\]/g)).toHaveLength(1)
    expect(list()).toEqual(['a.py', 'b.sh', 'clouds.yaml'])
  })
})

describe('what she does while a job runs', TAGS, () => {
  test('a file that she deletes stays deleted, and the output names the version of the job', async () => {
    const { list, read, remove, run, muster, start } = createProject({ 'a.csv': 'old', 'b.csv': 'old' })
    await run('printf job >a.csv', ...QUEUED)
    for (const path of list()) remove(path)
    start(1)
    expect(await muster(['logs'])).toMatchObject({ code: 3, stderr: expect.stringMatching(/a\.csv.*a\.job-1\.csv/) })
    expect([list(), read('local/a.job-1.csv')]).toEqual([['a.job-1.csv'], 'job'])
  })

  test('what she fetches goes when the job deletes it, unless she has changed it', async () => {
    const { list, write, remove, run, muster, start, onCluster } = createProject({ 'given.csv': '' })
    await run('rm -r tmp given.csv edited.csv', ...QUEUED)
    const [files = ''] = onCluster('*/files')
    execFileSync('sh', ['-ec', 'mkdir tmp; echo 1 | tee tmp/a.csv given.csv edited.csv stays.csv again.csv'], {
      cwd: files,
    })
    await muster(['logs', '--fetch'])
    expect(list()).toEqual(['again.csv', 'edited.csv', 'given.csv', 'stays.csv', 'tmp'])
    write({ 'local/edited.csv': 'mine' })
    remove('again.csv')
    start(1)
    expect((await muster(['logs'])).stderr).toContain('Kept your edited.csv, which')
    expect(list()).toEqual(['again.csv', 'edited.csv', 'stays.csv'])
  })

  test.each(['*/files/checkpoint.pt', '*/{files/checkpoint.pt,at-exit}'])(
    'what she fetches stays if the site purges %s',
    async (pattern) => {
      const { list, run, muster, start, purge, onCluster } = createProject()
      await run('true', ...QUEUED)
      writeFileSync(`${onCluster('*/files')[0]}/checkpoint.pt`, '')
      await muster(['logs', '--fetch'])
      start(1)
      purge(pattern)
      await muster(['logs'])
      expect(list()).toEqual(['checkpoint.pt'])
    },
  )

  test.each([
    ['renamed', 'local'],
    ['archive/moved', 'archive/moved'],
  ])('results follow the project to %s, and not to another folder at its path', async (moved, workingFolder) => {
    const { root, list, read, write, run, muster } = createProject({ 'a.csv': 'old', 'b.csv': '' })
    await run('printf new | tee a.csv >gen.py; rm b.csv', '--detach', '--accept', 'gen.py')
    write({ 'archive/other': '' })
    renameSync(join(root, 'local'), join(root, moved))
    mkdirSync(join(root, 'local'))
    expect((await muster(['logs', '1'], workingFolder)).stderr).toContain(`has moved to ${join(root, moved)}`)
    expect([list(), list(`../${moved}`), read(`${moved}/a.csv`)]).toEqual([[], ['a.csv', 'gen.py'], 'new'])
  })

  test('results follow a project that is renamed under the command, and its path stays free', async () => {
    const { root, list, run } = createProject()
    await run('touch a.csv; cd; cd ..; mv local renamed')
    expect([list('../renamed'), existsSync(join(root, 'local'))]).toEqual([['a.csv'], false])
  })

  test('results wait if the project has moved out of sight', async () => {
    const { root, list, write, run, muster } = createProject()
    await run('touch a.csv', '--detach')
    write({ 'archive/other': '' })
    renameSync(join(root, 'local'), join(root, 'archive/moved'))
    mkdirSync(join(root, 'local'))
    expect((await muster(['logs', '1'])).stderr).toContain('--out FOLDER')
    expect(list()).toEqual([])
  })
})

describe("a job's deletions", TAGS, () => {
  const FILES = { 'a.csv': 'a', 'b.csv': 'b' }

  test('happen to her folder, also where a file and a folder change places, and can be undone', async () => {
    const { list, read, run } = createProject({
      'frames/0.csv': 'old',
      'frames/1.csv': 'old',
      out: '',
      'log/a.csv': '',
    })
    const { stderr } = await run('rm -r frames out log; mkdir frames out; echo new | tee frames/0.csv out/a.csv log')
    expect([list(), list('frames'), list('out'), read('local/log')]).toEqual([
      ['frames', 'log', 'out'],
      ['0.csv'],
      ['a.csv'],
      'new\n',
    ])
    expect(readFileSync(`${/30 days in '?([^')\n]+)/.exec(stderr)?.[1]}/frames/1.csv`, 'utf8')).toBe('old')
    expect((await run('cat frames/*')).stdout).toBe('new\n')
  })

  test('wait for --yes if there are many', async () => {
    const { list, run, muster } = createProject()
    await run('mkdir out; touch $(seq -f out/%g.csv 101)')
    await expect(run('rm -r out')).rejects.toThrow('muster logs 2 --cluster lab --yes')
    expect(list('out')).toHaveLength(101)
    await muster(['logs', '--yes'])
    expect(list()).toEqual([])
  })

  test('do not include what the site has purged while the job was waiting', async () => {
    const { list, run, muster, start, purge } = createProject(FILES)
    await run('rm b.csv', ...QUEUED)
    purge('*/files/a.csv')
    start(1)
    await muster(['logs'])
    expect(list()).toEqual(['a.csv'])
  })

  test.each(['*/files/new.csv', '*/files/a.csv', '*/manifest', '.projects/*/tree', '2*'])(
    'do not happen if the site has purged %s, and she is told',
    async (pattern) => {
      const { list, run, muster, purge } = createProject(FILES)
      await run('rm b.csv; touch new.csv', '--detach')
      purge(pattern)
      const { code, stderr } = await muster(['logs'])
      expect(stderr).toMatch(/results of job 1 are lost/)
      expect([code === 0, list()]).toEqual([false, expect.arrayContaining(['a.csv', 'b.csv'])])
    },
  )

  test("are not taken from a later job's folder at the same path", async () => {
    const { list, run, muster, purge } = createProject(FILES)
    await run('touch new.csv', '--detach')
    purge('.projects/*/tree')
    expect((await muster(['logs', '1'])).code).not.toBe(0)
    await run('touch new.csv later.csv', '--detach')
    expect((await muster(['logs', '1'])).stderr).toContain('results of job 1 are lost')
    expect(list()).toEqual(['a.csv', 'b.csv'])
  })

  test('do not happen after a cancellation from another computer', async () => {
    const { list, run } = createProject(FILES)
    await run('rm a.csv; touch "$MUSTER_RUN/canceled"')
    expect(list()).toEqual(['a.csv', 'b.csv'])
  })

  test.each(['canceled', 'running', 'lost', 'a sweep'])(
    'are refused by the laptop itself if the job is %s',
    async (kind) => {
      const { root, list, run, muster, start, tamper } = createProject(FILES)
      await run('true', ...(kind === 'a sweep' ? ['--array', '1', '--detach'] : QUEUED))
      if (kind === 'canceled') await muster(['cancel', '1'])
      if (kind === 'canceled') start(1)
      if (kind === 'lost') rmSync(join(root, 'cluster/queue/1'))
      tamper('login/results.py', 'in changes.deleted', 'in ["a.csv"]')
      await muster(['logs', '--fetch'])
      expect(list()).toEqual(['a.csv', 'b.csv'])
    },
  )

  test('that are forged spare the files that the job was not given', async () => {
    const { list, run, muster, tamper } = createProject({ ...FILES, '.musterignore': 'b.csv' })
    await run('true', '--detach')
    tamper('login/results.py', 'in changes.deleted', 'in ["a.csv", "b.csv", "B.CSV"]')
    await muster(['logs'])
    expect(list()).toEqual(['.musterignore', 'b.csv'])
  })

  test('wait until all results have arrived', async () => {
    const { list, write, run } = createProject(FILES)
    write({ 'bin/rsync': '#!/bin/sh -e\n/usr/bin/rsync "$@"; rm moved.csv' }, 0o755)
    await expect(run('mv a.csv moved.csv; truncate -s 2M big.dat')).rejects.toThrow('did not arrive')
    expect(list()).toEqual(['a.csv', 'b.csv', 'big.dat'])
  })

  test.each(['cache_results(run.store', 'delete_workspace(run)', 'for leftover in'])(
    'and its results survive an interruption before %s',
    async (step) => {
      const { root, list, run, muster, tamper, onCluster } = createProject(FILES)
      await run('rm a.csv; printf B >b.csv; mkdir out; touch out/a.py', '--detach')
      const [program = ''] = onCluster('.program/*')
      cpSync(program, join(root, 'program'), { recursive: true })
      tamper('login/results.py', step, step.startsWith('for') ? `1 / 0\n    ${step}` : `1 / 0 and ${step}`)
      expect((await muster(['logs'])).code).not.toBe(0)
      cpSync(join(root, 'program'), program, { recursive: true })
      expect((await muster(['logs'])).code).toBe(0)
      expect((await run('cat b.csv; touch out/b.py')).stdout).toBe('B')
      expect([list(), list('out')]).toEqual([
        ['b.csv', 'out'],
        ['a.py', 'b.py'],
      ])
    },
  )
})

describe("a sweep's tasks", TAGS, () => {
  const APPEND = 'echo {} >>all.csv; rm -f old.csv'

  test('that each write a new file succeed, every time, and that delete hers fail', async () => {
    const { root, read, run } = createProject({ 'old.csv': '' })
    expect((await run('echo {} >all.csv', '--array', '1-2')).stderr).toMatch(/tasks wrote all\.csv.*--shared-folder/)
    await run('echo {} >all.csv', '--array', '1-2')
    await expect(run(APPEND, '--array', '1-2')).rejects.toThrow(/results-incomplete.*Tasks deleted old\.csv/)
    expect([read('local/job-1/2/all.csv'), existsSync(join(root, 'local/old.csv'))]).toEqual(['2\n', true])
  })

  test('that change the same file of hers fail, unless its content stays', async () => {
    const { read, run, muster } = createProject({ 'all.csv': '0\n' })
    await run('echo 0 >all.csv', '--array', '1-2')
    await expect(run(APPEND, '--array', '1-2')).rejects.toThrow(
      /with 3:.*Several tasks changed all\.csv.*--shared-folder/s,
    )
    expect([read('local/all.csv'), (await muster(['logs'])).code]).toEqual(['0\n', 3])
  })

  test('can compress their input, which stays, and the output says so', async () => {
    const { list, muster } = createProject({ 'a.csv': 'a', 'b.csv': 'b'.repeat(2e6) })
    const { code, stderr } = await muster(['run', '--each', '*.csv', '--', 'gzip', '{}'])
    expect([code, list()], stderr).toEqual([3, ['a.csv', 'a.csv.gz', 'b.csv', 'b.csv.gz']])
    expect(stderr).toMatch(/Tasks deleted a\.csv, b\.csv, .*--shared-folder/s)
  })

  test('share a large input with the upload, unless it is the value of a task', async () => {
    const { read, muster } = createProject({ 'a.csv': 'a'.repeat(2e6), 'b.dat': 'b'.repeat(2e6), 'c.dat': 'c' })
    await muster(['run', '--each', '*.csv', '--', 'sh', '-c', 'stat -c %h {} *.dat >links.txt'])
    expect(read('local/links.txt')).toBe('1\n2\n1\n')
  })

  test.each([':', ': srun true'])('that empty a folder are reported too, after "%s"', async (start) => {
    const { run } = createProject({ 'out/old.csv': '', 'out/1.csv': '' })
    const ended = run(`${start}; rm -r out; mkdir out; echo >out/1.csv`, '--array', '1')
    await expect(ended).rejects.toThrow('Tasks deleted out/old.csv, each')
  })

  test("can share one folder, which is not the cluster's copy of hers", async () => {
    const { list, read, run, onCluster } = createProject({ 'all.csv': '0\n', 'old.csv': '' })
    const options = ['--array', '1-3', '--shared-folder']
    expect((await run(APPEND, ...options)).stderr).not.toContain('warning')
    expect([list(), read('local/all.csv')]).toEqual([['all.csv'], '0\n1\n2\n3\n'])
    await run(APPEND, ...options, '--detach')
    expect(onCluster('.projects/*/upload/all.csv').map((path) => readFileSync(path, 'utf8'))).toEqual(['0\n1\n2\n3\n'])
  })

  test('whose results are purged are reported', async () => {
    const { run, muster, purge } = createProject()
    await run('touch {}.csv', '--array', '1-2', '--detach')
    purge('*/tasks/2/2.csv')
    expect((await muster(['logs'])).stderr).toContain('are lost (2.csv)')
  })
})
