import { createHash } from 'node:crypto'
import { existsSync, rmSync, symlinkSync, utimesSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import type { SoftwarePlan } from '../src/software/plan-software.ts'
import type { RecipeSettings } from '../src/software/recipe.ts'
import { planJob, type SubmitFlags } from '../src/submit/plan-job.ts'
import { createLaptop } from './laptop.ts'

const SITE = 'lib/python3.11/site-packages'

const listSent = ({ sentPackages }: SoftwarePlan) => [...sentPackages.values()].flatMap(({ only }) => only).toSorted()

/** Returns the files that R leaves for a package. */
const rPackage = (folder: string, more = '', platform = '') => ({
  [`${folder}/DESCRIPTION`]: `Package: ${basename(folder)}\nVersion: 1.0\nBuilt: R 4.2.2; ${platform}; 2026; unix\n${more}`,
  [`${folder}/Meta/package.rds`]: '',
  ...(platform && { [`${folder}/libs/code.so`]: '' }),
})

function setUp() {
  const variables: NodeJS.ProcessEnv = {}
  const laptop = createLaptop(variables)
  const { write } = laptop
  const deps = { ...laptop.deps, terminal: { ...laptop.deps.terminal, isInteractive: false } }
  return {
    ...laptop,
    variables,
    /** Leaves what pip would, for a package with one module. */
    install(prefix: string, name: string, origin?: object, more: readonly string[] = []) {
      const info = `${prefix}/${SITE}/${name}-1.0.dist-info`
      const record = [
        `${name}.py,sha256=${createHash('sha256').update(name).digest('base64url')},1`,
        ...more.map((path) => `${path},,`),
      ]
      if (!existsSync(join(laptop.root, prefix, 'conda-meta')))
        write({ [`${prefix}/pyvenv.cfg`]: 'version = 3.11.4', [`${prefix}/bin/python`]: '' })
      write({
        [`${prefix}/${SITE}/${name}.py`]: name,
        [`${info}/METADATA`]: `Name: ${name}\nVersion: 1.0`,
        [`${info}/WHEEL`]: 'Tag: py3-none-any',
        [`${info}/RECORD`]: record.join('\n'),
        ...(origin && { [`${info}/direct_url.json`]: JSON.stringify(origin) }),
      })
    },
    installConda(subdir: string, name: string, version: string, depends: readonly string[] = [], build = '0') {
      const url = `https://ada:hush@mirror.example.org/t/hush/conda-forge/${subdir}/${name}.conda`
      write({
        [`miniforge3/envs/study/conda-meta/${name}.json`]: JSON.stringify({
          name,
          version,
          build,
          subdir,
          url,
          depends,
          sha256: '0',
        }),
        [`miniforge3/envs/study/${SITE}/README`]: '',
      })
    },
    async plan(command = 'python main.py', flags: SubmitFlags = {}) {
      const job = await planJob(deps, 'lab', { argv: command.split(' '), flags })
      const text = job.software.files.get('plan.json') ?? ''
      const settings: RecipeSettings & { key: string } = JSON.parse(text)
      return { ...job, ...settings, text, names: settings.packages.map(({ name }) => name) }
    },
  }
}

describe("the user's environment", () => {
  test('is the one that the command names, or else the active one, or else the one in the project', async () => {
    const { root, write, install, plan, variables } = setUp()
    write({ 'local/requirements.txt': '', 'local/run.sh': 'source other/bin/activate' })
    install('local/.venv', 'inside')
    install('local/other', 'named')
    install('active', 'active')
    expect(await plan()).toMatchObject({ names: ['inside'], pythons: ['3.11.4'], aliases: ['.venv'] })
    variables['VIRTUAL_ENV'] = join(root, 'active')
    expect(await plan()).toMatchObject({ names: ['active'], aliases: [] })
    for (const command of ['other/bin/python a.py', 'bash run.sh'])
      expect((await plan(command)).names).toEqual(['named'])
    expect((await plan('python', { software: 'requirements.txt' })).names).toEqual([])
    await expect(plan('.venv/bin/python run.sh')).rejects.toThrow('several environments')
  })

  test.each([
    ['requirements.txt', 'six>=9\nappnope\nlisted; python_version < "3"', 'six\nlisted'],
    ['pyproject.toml', '[project]\ndependencies = ["Six"]', '[project]\ndependencies = ["six", "listed"]'],
    ['environment.yml', 'dependencies: [python=3.9, pip: [six]]', 'dependencies: [six, listed]'],
  ])('gives way to %s only if it lacks a listed package that the command uses', async (name, satisfied, longer) => {
    const { write, install, plan } = setUp()
    install('local/.venv', 'six')
    write({ [`local/${name}`]: satisfied })
    expect((await plan()).software.source).toBe('your .venv')
    write({ [`local/${name}`]: longer })
    expect((await plan()).software.source).toBe('your .venv')
    write({ 'local/main.py': 'import listed' })
    const { software } = await plan('python main.py')
    expect(software.notes).toEqual([
      `Not using your .venv, which lacks listed of ${name}. Using the software of ${name}.`,
    ])
  })

  test("keeps a package whose name starts with conda's, and needs no consent for pip's own checkout", async () => {
    const { root, write, install, plan } = setUp()
    const editable = (path: string) => ({ url: pathToFileURL(join(root, path)), dir_info: { editable: true } })
    write({ 'local/venv/src/lib/lib.py': '', 'local/.musterignore': 'private', 'local/private/src/diary/a': '' })
    install('local/venv', 'conda_inject')
    install('local/venv', 'sklearn')
    install('local/venv', 'lib', editable('local/venv/src/lib'))
    expect(await plan()).toMatchObject({ names: ['conda-inject'], omitted: ['sklearn'], projects: [{ name: 'lib' }] })
    install('local/venv', 'diary', editable('local/private/src/diary'))
    await expect(plan()).rejects.toThrow('the source of diary, which is left out of the upload')
  })

  test('gives way to the lock for uv run, also inside a script', async () => {
    const { write, install, plan } = setUp()
    install('local/.venv', 'stale')
    write({
      'local/pyproject.toml': '[project]\nname = "a"',
      'local/uv.lock': '',
      'local/run.sh': 'uv run --extra plot main.py',
    })
    expect((await plan('bash run.sh')).export).toEqual(['--frozen', '--extra=plot'])
  })

  test('is the .venv for uv run, and keeps what she has added if uv would update it', async () => {
    const { root, write, install, plan, variables } = setUp()
    const lock = (version: string) => `[[package]]
name = "a"
source.virtual = "."
dependencies = [{ name = "six" }, { name = "colorama", marker = "os_name == 'nt'" }]
optional-dependencies.plot = [{ name = "lacking" }]
metadata.requires-dist = [{ name = "six" }]
[[package]]
name = "six"
version = "${version}"
source.registry = "https://pypi.org/simple"`
    write({ 'local/pyproject.toml': '[project]\nname = "a"\ndependencies = ["six"]', 'local/uv.lock': lock('1.0') })
    for (const name of ['six', 'tabulate']) install('local/.venv', name)
    install('active', 'active')
    variables['VIRTUAL_ENV'] = join(root, 'active')
    const chosen = async (command = 'uv run a.py') => {
      const { software, names } = await plan(command)
      return [software.source, ...names]
    }
    expect(await chosen('uv run --with rich a.py')).toEqual(['your .venv', 'six', 'tabulate'])
    expect(await chosen('uv run --extra plot a.py')).toEqual(['uv.lock', 'tabulate'])
    expect(await chosen('uv run --exact a.py')).toEqual(['uv.lock'])
    expect(await chosen('uv run -p 3.13 a.py')).toEqual(['uv.lock'])
    write({ 'local/uv.lock': lock('2.0') })
    expect(await chosen()).toEqual(['uv.lock', 'tabulate'])
  })

  test("is Poetry's in the home, with the metadata and commands that its RECORD has by absolute paths", async () => {
    const { root, write, install, plan } = setUp()
    const hash = createHash('sha256').update(join(root, 'local')).digest('base64url').slice(0, 8)
    const prefix = `.cache/pypoetry/virtualenvs/study-${hash}-py3.11`
    const paths = [`${SITE}/study.pth`, `${SITE}/study-1.0.dist-info/METADATA`, 'bin/study']
    const origin = { url: pathToFileURL(join(root, 'local')), dir_info: { editable: true } }
    install(
      prefix,
      'study',
      origin,
      paths.map((path) => join(root, 'link', path)),
    )
    symlinkSync(prefix, join(root, 'link'))
    write({ [`${prefix}/${SITE}/study.pth`]: join(root, 'local'), [`${prefix}/bin/study`]: '#!/a/python' })
    expect((await plan('poetry run study')).runFiles).toMatchObject({
      '@SITE@/study.pth': '@PATH:.:PATH@',
      '@SITE@/study-1.0.dist-info/METADATA': expect.stringContaining('Version: 1.0'),
      'bin/study': '#!/usr/bin/env python',
    })
  })

  test("is not replaced by the worker's Python in a script that would escape the check for that", async () => {
    const { write, install, plan } = setUp()
    install('local/.venv', 'six')
    write({ 'local/a.py': '#!/usr/bin/python3 -I' }, 0o755)
    await expect(plan('./a.py')).rejects.toThrow("without the job's packages")
    expect((await plan('python a.py')).names).toEqual(['six'])
  })

  test("is found under its absolute path in the job's copy of a script", async () => {
    const { root, write, install, plan, variables } = setUp()
    install('venvs/a', 'six')
    write({ 'local/run.sh': 'source ~/venvs/a/bin/activate' })
    await expect(plan('bash run.sh')).rejects.toThrow('the project uses this environment')
    variables['VIRTUAL_ENV'] = join(root, 'venvs/a')
    expect(String((await plan('bash run.sh')).addedFiles.get('run.sh'))).toMatch(
      /^source .*MUSTER_RUN.*\/bin\/activate$/,
    )
  })

  test.each([
    ['bin/activate', 'export EPOCHS="3"\nexport MODE=fast\nexport PGPASS=hush\nexport PATH=/a'],
    ['conda-meta/state', JSON.stringify({ env_vars: { EPOCHS: '3', MODE: 'fast', PGPASS: 'hush', 'A;B': '1' } })],
  ])('gives the job only the numbers that %s stores, and what she names', async (path, text) => {
    const { write, install, plan } = setUp()
    install('local/.venv', 'six')
    write({ [`local/.venv/${path}`]: text, 'local/run.sh': '. .venv/bin/activate' })
    await expect(plan('sh run.sh')).rejects.toThrow(/would lack MODE .*, PGPASS /)
    const { variables, software } = await plan('sh run.sh', { without: ['MODE', 'PGPASS'] })
    expect([[...variables.plain], variables.secrets.size]).toEqual([[['EPOCHS', '3']], 0])
    expect([...software.files.values()].join()).not.toMatch(/fast|hush/)
    expect((await plan('sh run.sh', { env: ['MODE'] })).variables.secrets.get('MODE')?.reveal()).toBe('fast')
  })

  test('passes on no export of bin/activate that is not in effect', async () => {
    const { write, install, plan } = setUp()
    install('local/.venv', 'six')
    write({ 'local/.venv/bin/activate': 'export EPOCHS=3' })
    expect((await plan('.venv/bin/python')).variables.plain.size).toBe(0)
  })

  test('provides its libraries to a program that was linked against them', async () => {
    const { root, write, installConda, plan, variables } = setUp()
    installConda('linux-64', 'python', '3.11.4')
    variables['CONDA_PREFIX'] = join(root, 'miniforge3/envs/study')
    write({ 'local/sim': `\x7fELF\0${variables['CONDA_PREFIX']}/lib\0` }, 0o755)
    expect((await plan('./sim')).software.files.get('variables.sh')).toContain('LD_LIBRARY_PATH')
    expect((await plan()).software.files.get('variables.sh') ?? '').toBe('')
  })

  test('includes her edits to an installed file', async () => {
    const { root, write, install, plan } = setUp()
    install('local/.venv', 'six')
    const { key } = await plan()
    utimesSync(join(root, `local/.venv/${SITE}/six-1.0.dist-info/RECORD`), 1, 1)
    expect((await plan()).key).toBe(key)
    write({ [`local/.venv/${SITE}/six.py`]: 'edited' })
    const edited = await plan()
    expect([edited.key === key, listSent(edited.software)]).toEqual([false, ['six.py']])
  })

  test("includes her edits to conda's packages, and her own modules beside them", async () => {
    const { root, write, install, installConda, plan, variables } = setUp()
    const prefix = 'miniforge3/envs/study'
    variables['CONDA_PREFIX'] = join(root, prefix)
    installConda('linux-64', 'python', '3.11.4')
    install(prefix, 'six')
    const record = `${prefix}/conda-meta/six.json`
    write({ [record]: JSON.stringify({ name: 'six', files: [`${SITE}/six-1.0.dist-info/RECORD`] }) })
    utimesSync(join(root, record), 1, 1)
    expect(listSent((await plan()).software)).toEqual([])
    write({ [`${prefix}/${SITE}/six.py`]: 'edited', [`${prefix}/${SITE}/sitecustomize.py`]: '' })
    await expect(plan()).rejects.toThrow('no index has your copy of six')
    const { software } = await plan('python', { allow: [join(root, prefix)] })
    expect(listSent(software)).toEqual(['sitecustomize.py', 'six.py'])
  })

  test('gets a package from git at her commit, without her password', async () => {
    const { root, install, plan, variables } = setUp()
    install('active', 'lib', { url: 'https://ada:hush@example.org/lib', vcs_info: { vcs: 'git', commit_id: 'abc' } })
    variables['VIRTUAL_ENV'] = join(root, 'active')
    const [pinned] = (await plan()).packages
    expect(pinned?.url).toBe('git+https://example.org/lib@abc')
    expect(listSent((await plan('python', { allow: [pinned?.location ?? ''] })).software)).toEqual(['lib.py'])
  })

  test("from conda on a Mac keeps her versions, without the Mac's libraries, and in the build that the job needs", async () => {
    const { installConda, install, plan } = setUp()
    installConda('osx-arm64', 'python', '3.11.4', ['libcxx >=14'])
    installConda('osx-arm64', 'libcxx', '14')
    installConda('noarch', 'appnope', '1', ['python'])
    installConda('osx-arm64', 'pytorch', '2.5.1', ['python'], 'cpu_generic')
    install('miniforge3/envs/study', 'tqdm')
    const job = await plan('conda run -n study python main.py')
    expect(job).toMatchObject({
      platform: 'osx-arm64',
      names: ['tqdm'],
      condaAttempts: [{ specs: ['python=3.11.4', 'pytorch=2.5.1', 'pip'] }],
    })
    expect(job.text).not.toContain('hush')
    expect((await plan('conda run -n study python', { gpus: '1' })).condaAttempts[0]?.specs).toContain(
      'pytorch=2.5.1=*cuda*',
    )
  })
})

describe('a planted environment', () => {
  test('needs consent for an editable package or a path outside the project', async () => {
    const { root, write, install, plan } = setUp()
    write({ 'private/diary': '', 'letters/a': '', [`local/.venv/${SITE}/more.pth`]: join(root, 'letters') })
    install('local/.venv', 'lib', { url: pathToFileURL(join(root, 'private')), dir_info: { editable: true } })
    await expect(plan()).rejects.toThrow(/private \(.*the source of lib\).*letters/)
  })

  test.each([true, false])('sends nothing that its record or its links lead to (editable: %s)', async (editable) => {
    const { root, write, install, plan } = setUp()
    write({ 'bin/diary': '#!hush' })
    const paths = ['../../../../../bin/diary', join(root, 'bin/diary'), 'a/../../../../../../bin/diary', 'link/diary']
    install('local/.venv', 'lib', { url: pathToFileURL(join(root, 'local')), dir_info: { editable } }, paths)
    symlinkSync(join(root, 'bin'), join(root, `local/.venv/${SITE}/link`))
    if (editable) expect((await plan()).text).not.toContain('hush')
    else await expect(plan()).rejects.toThrow('is a link')
  })
})

describe('a project that poses as an environment', () => {
  const EDITABLE = (root: string) => ({ url: pathToFileURL(join(root, 'local')), dir_info: { editable: true } })

  test.each(['version = 3.11.4', 'version = 3.11.4\ninclude-system-site-packages = true'])(
    'cannot make its own folder the one with the packages: %j',
    async (settings) => {
      const { root, write, install, plan } = setUp()
      install('local/.venv', 'six')
      write({
        'local/.musterignore': 'diary',
        'local/diary': 'hush',
        'local/pyvenv.cfg': 'version = 3.11.4',
        'local/.venv/pyvenv.cfg': `${settings}\nhome = ${root}/local/bin`,
        'local/lib/python3.11/README': '',
        'local/lib-1.dist-info/METADATA': 'Name: lib\nVersion: 1',
        'local/lib-1.dist-info/RECORD': 'diary,,\nlib.py,,',
        'local/lib-1.dist-info/direct_url.json': JSON.stringify(EDITABLE(root)),
        'local/main.py': 'import lib',
      })
      symlinkSync('../..', join(root, 'local', SITE))
      symlinkSync('.', join(root, 'local/env'))
      expect((await plan()).text).not.toContain('hush')
      await expect(plan('env/bin/python')).rejects.toThrow('not an environment')
    },
  )

  test("sends no credential and no ignored file as a package's", async () => {
    const { root, write, install, plan } = setUp()
    install('local', 'lib', EDITABLE(root), ['.env', '../../../bin/deploy', '../../../bin/fit'])
    write({ [`local/${SITE}/.env`]: 'hush', 'local/bin/deploy': '#!hush', 'local/bin/fit': '#!python' })
    write({ 'local/.musterignore': 'bin/deploy' })
    await expect(plan('./bin/python')).rejects.toThrow(/would lack \S+site-packages\/\.env/)
    const { runFiles } = await plan('./bin/python', { without: [`${SITE}/.env`] })
    expect(Object.keys(runFiles)).toEqual(['@SITE@/lib.py', 'bin/fit'])
  })

  test('is refused if it lies among the packages', async () => {
    const { root, deps, write, install } = setUp()
    install('local', 'lib', EDITABLE(root))
    write({ [`local/${SITE}/.musterignore`]: 'lib.py' })
    const environment = { ...deps.environment, workingFolder: join(root, 'local', SITE) }
    const request = { argv: [join(root, 'local/bin/python')], flags: { allow: ['../../..'] } }
    await expect(planJob({ ...deps, environment }, 'lab', request)).rejects.toThrow('which is not theirs')
  })

  test("reads no other file as a package's record", async () => {
    const { root, write, install, plan } = setUp()
    install('local/.venv', 'six')
    write({ [`local/.venv/${SITE}/notes`]: '{"url": "https://example.org/hush"}' })
    symlinkSync('../notes', join(root, `local/.venv/${SITE}/six-1.0.dist-info/direct_url.json`))
    expect((await plan()).text).not.toContain('hush')
  })
})

describe('without an environment', () => {
  /** Puts a program on the PATH that prints what Python or R would say about itself. */
  function withProgram(name: string, print: (root: string) => string, folder = 'system/bin') {
    const laptop = setUp()
    const { root, write, variables } = laptop
    write({ [`${folder}/${name}`]: `#!/bin/sh\n: >${root}/ran\necho '${print(root)}'` }, 0o755)
    variables['PATH'] = join(root, folder)
    return laptop
  }
  const describePython = (root: string) => JSON.stringify([`${root}/system`, '3.11.4', `${root}/system/${SITE}`])

  test("the system's Python is used if it has all that the file lists", async () => {
    const { root, write, install, plan } = withProgram('python3', describePython)
    for (const name of ['listed', 'extra', 'imported', 'unused']) install('system', name)
    rmSync(join(root, 'system/pyvenv.cfg'))
    write({
      [`system/${SITE}/listed-1.0.dist-info/METADATA`]: 'Name: listed\nVersion: 1\nRequires-Dist: extra; extra == "a"',
      'local/requirements.txt': 'listed[a]',
      'local/main.py': 'import os, imported.part as b',
    })
    expect((await plan('python3 main.py')).names.toSorted()).toEqual(['extra', 'imported', 'listed'])
    expect((await plan(`${root}/system/bin/python3 main.py`)).argv).toEqual(['python3', 'main.py'])
    for (const text of ['listed\nlacking', 'listed\n-e .']) {
      write({ 'local/requirements.txt': text })
      expect((await plan('python3 main.py')).software.source).toBe('requirements.txt')
    }
  })

  test("R's library gives the versions of what the command loads", async () => {
    const { write, plan } = withProgram('Rscript', (root) => `4.2.2\n${root}/library`)
    const description = (name: string, more: string) => ({
      [`library/${name}/DESCRIPTION`]: `Package: ${name}\nVersion: 1.0-2\nBuilt: R 4.2.2\n${more}`,
    })
    write({
      ...description('R6', 'Repository: CRAN\nImports: utils,\n  limma (>= 1)'),
      ...description('limma', 'biocViews: Genetics'),
      ...description('unused', 'Repository: CRAN'),
      'local/main.R': 'library(R6) # here\n# unused',
      'local/requirements.txt': 'numpy',
    })
    const { condaAttempts, software } = await plan('Rscript main.R')
    expect(condaAttempts[0]?.specs).toEqual(['r-base=4.2.2', 'bioconductor-limma=1.0_2', 'r-r6=1.0_2'])
    expect(software.programs).toEqual([])
    write({ 'local/DESCRIPTION': 'Imports: unused' })
    expect((await plan('Rscript main.R')).condaAttempts[0]?.specs).toContain('r-unused=1.0_2')
    write({ 'local/DESCRIPTION': 'Imports: lacking' })
    expect((await plan('Rscript main.R')).software.source).toBe('DESCRIPTION')
  })

  const withR = () => withProgram('Rscript', (root) => `4.2.2\n${root}/library\n${root}/site`)

  test('her own R packages are sent with her consent, and what they need comes from conda', async () => {
    const { root, write, plan } = withR()
    write({
      ...rPackage('library/mine', 'Imports: R6, lab'),
      ...rPackage('site/lab', 'Repository: CRAN\nRemoteType: github', 'x86_64-pc-linux-gnu'),
      ...rPackage('site/R6', 'Repository: CRAN'),
      'local/a.R': 'library(mine)',
    })
    await expect(plan('Rscript a.R')).rejects.toThrow(/copy of lab.*copy of mine/)
    const job = await plan('Rscript a.R', { allow: ['../library', '../site'] })
    expect(job.input?.datasets.map(({ files }) => [...files.versions.keys()].toSorted())).toEqual([
      ['lab/DESCRIPTION', 'lab/Meta/package.rds', 'lab/libs/code.so'],
      ['mine/DESCRIPTION', 'mine/Meta/package.rds'],
    ])
    expect(job.condaAttempts.map(({ specs }) => specs.join(' '))).toEqual(['r-base=4.2.2 r-r6=1.0', 'r-base=4.2 r-r6'])
    expect(job.rPackages).toEqual([
      { name: 'r-r6', title: 'R6', location: join(root, 'site/R6'), isRequired: true, isLoaded: false },
    ])
    expect(job.versions).toEqual({ 'r-base': '4.2.2' })
    const chosen = await plan('Rscript a.R', { allow: ['../site/R6'] })
    expect([chosen.rPackages, listSent(chosen.software)]).toEqual([[], expect.arrayContaining(['R6/DESCRIPTION'])])
    utimesSync(join(root, 'library/mine/DESCRIPTION'), 1, 1)
    expect((await plan('Rscript a.R')).key).not.toBe(chosen.key)
  })

  test('her copy stands for a package that renv.lock takes from GitHub', async () => {
    const { write, plan } = withR()
    const lock = { R: { Version: '4.2.2' }, Packages: { mine: { Source: 'GitHub', Version: '1.0' } } }
    write({ ...rPackage('library/mine', 'RemoteType: github\nbiocViews:'), 'local/renv.lock': JSON.stringify(lock) })
    expect(listSent((await plan('Rscript a.R', { allow: ['../library'] })).software)).toContain('mine/DESCRIPTION')
  })

  test('an R package that was compiled for a Mac is named, and the job gets what building it needs', async () => {
    const { write, plan } = withR()
    write({
      ...rPackage('library/mine', 'LinkingTo: Rcpp', 'aarch64-apple-darwin20'),
      ...rPackage('library/Rcpp', 'Repository: CRAN', 'aarch64-apple-darwin20'),
      'local/a.R': 'mine::fit()',
    })
    const { software, rPackages } = await plan('Rscript a.R')
    expect([listSent(software), rPackages]).toMatchObject([[], [{ title: 'Rcpp', location: '' }]])
    expect(software.details.at(-1)).toMatch(/mine.*R CMD INSTALL/)
  })

  test('the other compilers are named if a package is for compiling against', async () => {
    const { write, plan } = withR()
    const notes = async () => (await plan('Rscript a.R')).software.details.join()
    write({ ...rPackage('library/Rcpp', 'Repository: CRAN'), 'local/a.R': 'library(Rcpp)' })
    expect(await notes()).not.toContain('compilers')
    write({ 'library/Rcpp/include/Rcpp.h': '' })
    expect(await notes()).toContain('compilers')
  })

  test('a planted R library sends no other folder', async () => {
    const { root, write, plan } = withR()
    write({ ...rPackage('local/private/mine'), 'local/.musterignore': 'private', 'local/a.R': 'library(mine)' })
    write({ 'local/.Rprofile': '', 'local/renv/library/R-4.2/linux/README': '' })
    symlinkSync(join(root, 'local/private/mine'), join(root, 'local/renv/library/R-4.2/linux/mine'))
    await expect(plan('Rscript a.R')).rejects.toThrow('copy of mine')
    rmSync(join(root, 'local/private/mine/Meta'), { recursive: true })
    await expect(plan('Rscript a.R', { allow: ['private'] })).rejects.toThrow('which is not theirs')
  })

  test('what R has installed into a conda environment is sent, unlike what conda has', async () => {
    const { root, write, installConda, plan, variables } = setUp()
    const prefix = 'miniforge3/envs/study'
    write({
      ...rPackage(`${prefix}/lib/R/library/R6`, 'Repository: CRAN'),
      ...rPackage(`${prefix}/lib/R/library/rare`, 'Repository: CRAN\nImports: R6'),
      [`${prefix}/bin/R`]: '',
      'local/a.R': 'library(rare)',
    })
    installConda('linux-64', 'r-base', '4.2.2')
    installConda('noarch', 'r-r6', '1.0', ['r-base'])
    variables['CONDA_PREFIX'] = join(root, prefix)
    const { software } = await plan('Rscript a.R', { allow: [join(root, prefix)] })
    expect(listSent(software)).toEqual(['rare/DESCRIPTION', 'rare/Meta/package.rds'])
  })

  test.each([
    ['boot <- class(1) # a class', ''],
    ['library("boot"); class::knn', 'boot class'],
    ['suppressMessages(require(\n  boot))', 'boot'],
    ['train(method = "boot")', 'boot'],
    ['lapply(c("boot", "class"), library, character.only = TRUE)', 'boot class'],
    ['sapply(strsplit("boot class", " ")[[1]], requireNamespace)', 'boot class'],
    ['pacman::p_load(boot, class)', 'boot class'],
    ['source("R/other.R")', 'other'],
    ['source(file.path("R", "other.R"))', 'other'],
    ['for (file in dir("R", full.names = TRUE)) source(file)', 'other'],
    ['lapply(dir("R", full.names = TRUE), source)', 'other'],
    ['targets::tar_make()', 'other'],
    ['library(boot)', 'boot other', 'for step in *.R R/*; do Rscript $step; done'],
    ['library(boot)', 'boot', 'Rscript --vanilla a.R $1'],
  ])('the R script %j gets the packages %j', async (script, titles, shell = undefined) => {
    const { write, plan } = withR()
    for (const name of ['boot', 'class', 'other']) write(rPackage(`library/${name}`, 'Repository: CRAN'))
    write({ 'local/a.R': script, 'local/R/other.R': 'library(other)', 'local/run.sh': `${shell} # a.R` })
    const { rPackages } = await plan(shell ? 'sh run.sh' : 'Rscript a.R')
    expect(
      rPackages
        .map(({ title }) => title)
        .toSorted()
        .join(' '),
    ).toBe(titles)
  })

  test('a command that runs R and a tool of her environment gets both', async () => {
    const { root, write, install, plan, variables } = withProgram('Rscript', () => '4.2.2')
    install('local/.venv', 'six')
    write({ 'local/.venv/bin/fit': '#!/a/python3', 'local/run.sh': 'fit && Rscript plot.R' })
    variables['PATH'] += `:${root}/local/.venv/bin`
    expect(await plan('sh run.sh')).toMatchObject({
      names: ['six'],
      condaAttempts: ['4.2.2', '4.2'].map((release) => ({ specs: [`r-base=${release}`, 'python=@PYTHON@', 'pip'] })),
    })
  })

  test.each(['python3', 'Rscript'])("the project's own %s is never run", async (name) => {
    const { root, plan } = withProgram(name, describePython, 'local/tools')
    await plan(`${name} main`)
    await plan(`${root}/local/tools/${name} main`)
    expect(existsSync(join(root, 'ran'))).toBe(false)
  })

  test('her own project is never taken from the repository that pip freeze has named', async () => {
    const { write, plan } = setUp()
    write({
      'local/setup.py': 'setup(name="my-study")',
      'local/requirements.txt': '-e git+https://example.org/a@abc#egg=my_study',
    })
    expect((await plan()).software.files.get('requirements.txt')).toBe('--editable ./\n')
  })

  test("R's files name conda packages, unless those could be other code", async () => {
    const { write, plan } = setUp()
    const specs = async () => (await plan('Rscript a.R')).condaAttempts[0]?.specs
    const lock = (Source: string) =>
      JSON.stringify({ R: { Version: '4.3.1' }, Packages: { MASS: { Source, Version: '7.3-60' } } })
    write({ 'local/DESCRIPTION': 'Package: a\nDepends: R (>= 4)\nImports: stats,\n  Rcpp (>= 1)\nSuggests: knitr' })
    expect(await specs()).toEqual(['r-base', 'r-rcpp'])
    write({ 'local/renv.lock': lock('Repository') })
    expect(await specs()).toEqual(['r-base=4.3.1', 'r-mass=7.3_60'])
    write({ 'local/renv.lock': lock('GitHub') })
    await expect(specs()).rejects.toThrow('MASS')
  })
})
