import { existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { openResultPolicy } from '../src/results/result-policy.ts'
import { createLaptop } from './laptop.ts'

const elf = (machine: string) => `\x7fELF${'\0'.repeat(14)}${machine}\0`

/** A project with her code in `src/`. */
function createProject(variables: NodeJS.ProcessEnv = {}) {
  const laptop = createLaptop(variables)
  const { root, write, upload, merge } = laptop
  write({ 'local/src/main.py': 'mine' })
  return {
    ...laptop,
    has: (path: string) => existsSync(join(root, 'local', path)),
    link(path: string, target: string): void {
      mkdirSync(dirname(join(root, path)), { recursive: true })
      symlinkSync(target, join(root, path))
    },
    /** Fetches a job that has written these paths. */
    async fetch(paths: readonly string[], options?: Parameters<typeof merge>[1], text = 'job') {
      write(Object.fromEntries(paths.map((path) => [`job/${path}`, text])))
      return await merge(await upload(), options)
    },
  }
}

describe('in her own folders', () => {
  test.each([
    'plot.png',
    'src/fit.json',
    'model.pt',
    'result-12',
    'src/12_submission.sh',
    'metrics.yaml',
    'table.csv.gz',
    ...['table.tex', 'table.yaml', 'run_config.json', 'sorted', 'map.shp', 'weights.model', 'model.pth', 'sim.o'],
    '.snakemake/log/a',
    '.nextflow.log',
  ])('%s arrives unasked', async (path) => {
    expect(await createProject().fetch([path])).toMatchObject({ fetched: [path], pending: [] })
  })

  test.each([
    ...['numpy.py', 'src/conftest.py', 'GNUmakefile', 'BUILD', 'requirements.txt', 'CMakeLists.txt', 'package.json'],
    ...[
      'pyproject.toml',
      'FIT.PY.',
      'environment.yml',
      'fit.R',
      'numpy.cpython-315-x86_64-linux-gnu.so',
      'uv.lock',
      'bashrc',
      '.musterignore',
      '.hidden.csv',
      '--checkpoint=1.csv',
      'libc.so.6',
      'SRC/x.py',
      'new/HEAD',
    ],
  ])('%s waits for her yes', async (path) => {
    const { fetch, has, printed } = createProject()
    expect((await fetch([path, 'plot.png'])).fetched).toEqual(['plot.png'])
    expect(has(path)).toBe(false)
    expect(printed()).toContain(path)
  })

  test('a program waits under the name of data, and so does what replaces one', async () => {
    const { write, fetch } = createProject()
    write({ 'job/a.out': elf('>'), 'local/run.1': '#!/bin/sh' }, 0o755)
    expect((await fetch(['run.1'])).pending).toEqual(['a.out', 'run.1'])
  })

  test('a script waits without an extension, whether it has a #! line or is executable', async () => {
    const { write, fetch } = createProject()
    write({ 'job/tool': 'echo', 'job/from-fat.csv': '' }, 0o755)
    expect((await fetch(['run'], {}, '#!/bin/sh')).pending).toEqual(['run', 'tool'])
  })

  test('one yes covers her hidden folder, and --accept may name a part of it', async () => {
    const { root, write, fetch } = createProject()
    write({ 'local/.cache/old': '' })
    expect((await fetch(['.cache/a.csv'])).pending).toEqual(['.cache'])
    expect((await fetch(['.cache/a.csv'], { accept: [join(root, 'local/.cache/a.csv')] })).pending).toEqual([])
    await fetch(['.cache/b.csv'], { reply: 'y' })
    expect((await fetch(['.cache/c.csv'])).fetched).toEqual(['.cache/c.csv'])
  })

  test("what her shell's files and git's hooks link to waits under any name", async () => {
    const { link, fetch } = createProject()
    link('.bashrc', 'local/shell')
    link('local/.git/hooks/pre-commit', '../../check.txt')
    expect((await fetch(['shell', 'check.txt'])).pending).toEqual(['check.txt', 'shell'])
  })

  test('data that the job was not given is replaced only with --accept', async () => {
    const { root, write, read, fetch } = createProject()
    write({ 'local/a.csv': 'mine', 'local/.musterignore': 'a.csv' })
    const listedAt = Number.POSITIVE_INFINITY
    expect((await fetch(['a.csv'], { listedAt })).conflicts).toHaveLength(1)
    await fetch(['a.csv'], { listedAt, accept: [join(root, 'local')] })
    expect([read('local/a.csv'), read('replaced/a.csv')]).toEqual(['job', 'mine'])
  })

  test('making her file executable needs a yes', async () => {
    const { write, fetch } = createProject()
    write({ 'job/src/main.py': 'mine' }, 0o755)
    expect((await fetch([])).pending).toEqual(['src/main.py'])
  })

  test('a yes is remembered for that path only, and not for another folder at the same place', async () => {
    const { root, fetch, read } = createProject()
    await fetch(['sim.sh', '.cache/a'], { reply: 'y' })
    expect((await fetch(['sim.sh', '.cache/b', 'other.sh'], {}, 'again')).pending).toEqual(['other.sh'])
    expect(read('local/sim.sh')).toBe('again')
    renameSync(join(root, 'local'), join(root, 'moved'))
    mkdirSync(join(root, 'local'))
    expect((await fetch(['sim.sh'])).pending).toEqual(['sim.sh'])
  })

  test('--accept covers what is below its path', async () => {
    const { root, fetch } = createProject()
    expect((await fetch(['src/a.py', 'src.py'], { accept: [join(root, 'local/src')] })).pending).toEqual(['src.py'])
  })

  test('a file that a link of hers leads to counts as that link', async () => {
    const { link, fetch } = createProject()
    await fetch(['out/a.csv', 'out/lib/a.csv', 'out/settings/a.csv'])
    link('local/Makefile', 'rules.log')
    link('local/numpy', 'out/lib')
    link('local/.vscode', 'out/settings')
    const paths = ['out/lib/__init__.py', 'out/settings/tasks.json', 'rules.log']
    expect(await fetch([...paths, 'out/lib/b.py'])).toMatchObject({ fetched: ['out/lib/b.py'], pending: paths })
  })
})

describe('a folder that a job has created', () => {
  test('comes back whole, now and later, until she puts her own in its place', async () => {
    const { root, write, fetch } = createProject()
    const paths = ['out/.hydra/config.yaml', 'out/.x/y', 'out/job.sh', 'out/pkg/__init__.py', 'src/gen/a.py']
    expect((await fetch(paths)).fetched).toEqual(paths)
    expect((await fetch(['out/more.py', 'src/gen/b.py'])).pending).toEqual([])
    renameSync(join(root, 'local/out'), join(root, 'old'))
    write({ 'local/out/mine.py': '' })
    expect((await fetch(['out/conftest.py'])).pending).toEqual(['out/conftest.py'])
  })

  test.each(['numpy/__init__.py', 'numpy/__INIT__.cpython-312.so', '.vscode/tasks.json', '-rf/a.py'])(
    'waits as a whole with %s',
    async (path) => {
      const { fetch, has } = createProject()
      const folder = dirname(path)
      expect((await fetch([path, `${folder}/core/a.py`])).pending).toEqual([folder])
      expect(has(folder)).toBe(false)
    },
  )

  test('can be the next target of a link that a job has made', async () => {
    const { link, fetch } = createProject()
    for (const run of ['runs/1', 'runs/2']) {
      link('job/latest', run)
      expect((await fetch([`${run}/a.csv`])).fetched).toContain('latest')
    }
  })

  test('cannot become a package later', async () => {
    const { fetch } = createProject()
    await fetch(['numpy/a.csv'])
    expect((await fetch(['numpy/__init__.py'])).pending).toEqual(['numpy/__init__.py'])
  })

  test('is not one inside her hidden folder, or one that she ignores', async () => {
    const { write, fetch } = createProject()
    write({ 'local/.github/a': '', 'local/private/a': '', 'local/.musterignore': 'private/' })
    const { pending } = await fetch(['.github/workflows/a.yml', 'private/a.py'])
    expect(pending).toEqual(['.github', 'private/a.py'])
  })

  test('is still hers if an earlier job has deleted her folder or her module of that name', async () => {
    const { write, fetch, has } = createProject()
    write({ 'local/model.py': '' })
    await fetch([], { deleted: ['src', 'src/main.py', 'model.py'] })
    expect(has('src')).toBe(false)
    expect((await fetch(['src/main.py', 'model/layers.py'])).fetched).toEqual([])
  })

  test.each([
    ['out/a.csv', '../src/main.py'],
    ['out/a.csv', '../.git/config.json'],
    ['out/a.csv', '../token.txt'],
    ['out/a.csv', '../disk/a.csv'],
    ['out/up', '../src'],
    ['Makefile', 'out/b.csv'],
    ['numpy', 'out/pkg'],
    ['disk', 'out'],
    ['tool', 'out/pkg/__init__.py'],
  ])('cannot make %s a link to %s unasked', async (path, target) => {
    const { link, fetch } = createProject()
    link('local/disk', '..')
    link(`job/${path}`, target)
    link('job/latest', 'out')
    expect((await fetch(['out/b.csv', 'out/pkg/__init__.py'])).pending).toEqual([path])
  })
})

describe('every time', () => {
  test.each([
    ...['clouds.yaml', 'out/Clouds.JSON', 'cloudſ.json', 'my-openrc.png', 'out/authorized_keys', 'auth.dat'].map(
      (path) => [path, ''],
    ),
    ['emmy.txt', 'ssh-ed25519 AAAAC3 emmy'],
    ['out/id.txt', '-----BEGIN OPENSSH PRIVATE KEY-----'],
    ['out/lab.yaml', '"\\x73ervices": []'],
    ['out/lab.json', '{"\\u0073ervices": []}'],
    ['out/B.log', 'named by a definition'],
  ] as [string, string][])('she is asked about %s', async (path, text) => {
    const { root, write, fetch, read } = createProject({ ONE_AUTH: 'auth.dat' })
    write({ 'above.yaml': 'services:\n  c:\n    context: ./local/out/b.log\n' })
    await fetch([path], { reply: 'y' }, text)
    expect(read(`local/${path}`)).toBe(text)
    rmSync(join(root, 'local', path))
    expect((await fetch([path], { accept: [join(root, 'local')] }, text)).pending).toEqual([path])
    expect((await fetch([path], { accept: [join(root, 'local', path)] }, text)).fetched).toEqual([path])
  })

  test('she is asked about a program for another platform that would replace hers', async () => {
    const { write, fetch } = createProject()
    await fetch(['sim', 'build/sim'], { reply: 'y' }, elf('>'))
    expect((await fetch(['sim', 'build/sim'], {}, `${elf('>')}2`)).pending).toEqual([])
    write({ 'local/sim': elf('('), 'local/build/sim': elf('(') })
    expect((await fetch(['sim', 'build/sim'], {}, elf('>'))).pending).toEqual(['build/sim', 'sim'])
  })

  test.each([
    [Number.POSITIVE_INFINITY, '#!/job'],
    [0, 'mine'],
  ])('her yes replaces an ignored program only if it is older than the job (%d)', async (listedAt, text) => {
    const { write, read, fetch } = createProject()
    write({ 'local/sim': 'mine', 'local/.musterignore': 'sim' })
    await fetch(['sim'], { reply: 'y', listedAt }, '#!/job')
    expect(read('local/sim')).toBe(text)
  })
})

describe('never', () => {
  test.each(['out/.git/config', 'out/env/pyvenv.cfg', 'env/lib/a.pth', 'node_modules/a.json', 'out/__pycache__/a.pyc'])(
    'does %s arrive',
    async (path) => {
      const { write, fetch, has } = createProject()
      write({ 'local/env/pyvenv.cfg': '' })
      await fetch([path], { reply: 'y' })
      expect(has(path)).toBe(false)
    },
  )

  test.each([
    ['local', 'data/a.csv'],
    ['other/.git/hooks', 'a.csv'],
  ])('is anything written to --data or inside a repository (%s, %s)', async (folder, path) => {
    const { root, deps, write } = createProject()
    write({ [`job/${path}`]: '' })
    const input = {
      download: join(root, 'job'),
      stamps: new Map(),
      versions: new Map(),
      readOnly: [join(root, 'local/data')],
    }
    const policy = await openResultPolicy(deps, { ...input, folder: join(root, folder) })
    expect(policy.judge(path)).toEqual({ kind: 'never' })
  })
})
