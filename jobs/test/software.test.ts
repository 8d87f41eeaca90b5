import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { scanCommand } from '../src/laptop/scripts.ts'
import { explainSoftwareFailure, type Failure } from '../src/software/explain-failure.ts'
import { planSoftware, type SoftwareRequest } from '../src/software/plan-software.ts'
import type { RecipeSettings } from '../src/software/recipe.ts'

type Files = Readonly<Record<string, string>>

function makeFolder(files: Files): string {
  const parent = mkdtempSync(join(tmpdir(), 'muster-software-'))
  onTestFinished(() => rmSync(parent, { recursive: true }))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(parent, 'study', path)), { recursive: true })
    writeFileSync(join(parent, 'study', path), text)
  }
  return join(parent, 'study')
}

function plan(files: Files, request: Partial<SoftwareRequest> = {}) {
  const defaults = {
    argv: ['python', 'fit.py'],
    choice: undefined,
    image: undefined,
    isNotebook: false,
    hasGpus: false,
  }
  const result = planSoftware({
    folder: makeFolder(files),
    paths: new Set(Object.keys(files)),
    scan: scanCommand(request.argv ?? defaults.argv),
    ...defaults,
    ...request,
  })
  const file = (name: string) => result.files.get(name)?.trim() ?? ''
  const settings = JSON.parse(file('plan.json'))
  const setting = (name: string) => [settings[name]].flat().join(' ')
  return { ...result, file, setting, attempts: (settings as RecipeSettings).condaAttempts }
}

const PROJECT = '[project]\nname = "study"\ndependencies = ["numpy >=1, <3"]\n'
const LOCK = '[[package]]\nname = "study"\nmetadata.requires-dist = [{ name = "numpy", specifier = "<3,>=1" }]'
const SCRIPT = '# /// script\r\n# dependencies = ["rich"]\r\n# ///\r\n'

describe('choosing a file', () => {
  test('the most specific one wins', () => {
    const files = Object.entries({
      'fit.py': SCRIPT,
      'pixi.toml': '',
      'uv.lock': LOCK,
      'environment.yml': 'dependencies: [a]',
      'pyproject.toml': PROJECT,
      'requirements.txt': 'a',
    })
    expect(files.map((_, index) => plan(Object.fromEntries(files.slice(index))).source)).toEqual(
      files.map(([name]) => name),
    )
  })

  test.each<[Files, Partial<SoftwareRequest>, string | undefined]>([
    [{ 'pyproject.toml': '[tool.ruff]' }, {}, 'requirements.txt'],
    [{ 'pyproject.toml': PROJECT, 'pixi.toml': '' }, { argv: ['uv', 'run', 'x'] }, 'pyproject.toml'],
    [{ 'envs/gpu.yaml': 'dependencies: [a]' }, { choice: './envs/gpu.yaml' }, 'envs/gpu.yaml'],
    [{}, { choice: 'none' }, undefined],
    [{}, { paths: undefined }, undefined],
    [{}, { image: 'docker://r-base' }, 'docker://r-base'],
  ])('beside requirements.txt, %j with %j gives %s', (files, request, source) => {
    expect(plan({ 'requirements.txt': 'a', ...files }, request).source).toBe(source)
  })

  test.each<[Files, Partial<SoftwareRequest>, RegExp]>([
    [{ 'environment.yml': 'a:\n\t- b' }, {}, /not valid YAML.*line 2/],
    [{ 'environment.yml': '' }, {}, /no list of dependencies/],
    [{ 'environment.yml': 'dependencies: [python: 3.9]' }, {}, /"python:"/],
    [{ 'pixi.toml': '\n[a' }, {}, /not valid TOML.*line 2/],
    [{ 'requirements.txt': '-r base.txt' }, {}, /base.txt does not exist/],
    [{ 'requirements.txt': '-e ../library' }, {}, /not among the uploaded/],
    [{ 'requirements.txt': 'private @ file:///Users/ada/work' }, {}, /not among the uploaded/],
    [{ 'fit.py': '' }, { choice: 'fit.py' }, /not a known kind/],
    [{}, { image: 'python:3' }, /not the address/],
    [{}, { image: 'a.sif', choice: 'a.yml' }, /cannot be combined/],
  ])('%j with %j is refused before the upload', (files, request, message) => {
    expect(() => plan(files, request)).toThrow(message)
  })

  test('an environment changes with dependencies, and not with code', () => {
    const files = { 'requirements.txt': '-r more.txt\n-e .', 'more.txt': 'a', 'setup.py': '', 'fit.py': '' }
    const key = (change: Files) => plan({ ...files, ...change }).setting('key')
    expect(key({ 'fit.py': 'edited' })).toBe(key({}))
    expect(key({ 'fit.py': `${SCRIPT}edited` })).toBe(key({ 'fit.py': SCRIPT }))
    expect(new Set([{}, { 'more.txt': 'b' }, { 'setup.py': 'b' }, { '.python-version': '3.9' }].map(key)).size).toBe(4)
  })
})

describe('repairs', () => {
  test.each([
    ['pyobjc-framework-Cocoa==9', '', 'macOS or Windows'],
    ['pkg_resources==0.0.0', '', 'Python installation'],
    ['tensorflow-macos==2.13.0', 'tensorflow==2.13.0', 'Replacing'],
    ['six @ file:///tmp/build/80754af9/six_1644875935023/work', 'six', 'any version'],
    [
      'torch==2.3.0+cu118',
      'torch==2.3.0+cu118\n--extra-index-url https://download.pytorch.org/whl/cu118',
      "PyTorch's index",
    ],
  ])('%s becomes "%s", and a note says so', (line, repaired, note) => {
    const { file, details } = plan({ 'requirements.txt': line })
    expect([file('requirements.txt'), details[0]]).toEqual([repaired, expect.stringContaining(note)])
  })

  test('includes are followed once, relative to their file', () => {
    const { file } = plan({
      'requirements.txt': '-r needs\\base.txt # all\n-e .[plot]\n-e git+https://example.org/a#egg=a',
      'needs/base.txt': 'b==1 \\\n--hash=sha256:0\n-r../requirements.txt\n--constraint=pins.txt',
      'needs/pins.txt': 'c<2',
    })
    expect(file('requirements.txt')).toBe('b==1  --hash=sha256:0\n--editable ./[plot]\ngit+https://example.org/a#egg=a')
    expect(file('constraints.txt')).toBe('c<2')
  })

  test('a requirements.txt from conda is read as such', () => {
    const { file, attempts } = plan({ 'requirements.txt': 'numpy=1.21.5=py39_0\nrich=13.0=pypi_0\nvc=14.2=h21_1' })
    expect([attempts[0]?.specs, file('requirements.txt')]).toEqual([
      expect.arrayContaining(['numpy=1.21.5=py39_0', 'pip']),
      'rich==13.0',
    ])
  })

  test("Anaconda's channels are replaced, and others keep their order", () => {
    const { attempts, setting } = plan({
      'environment.yml': 'channels: [own, defaults]\ndependencies: [anaconda::a, own::b]',
    })
    expect([setting('channels'), attempts[0]?.specs]).toEqual(['own conda-forge', ['a', 'own::b']])
  })

  test('a pin for defaults may get another patch release, since conda-forge skips some', () => {
    const { attempts } = plan({ 'environment.yml': 'channels: [defaults]\ndependencies: [scipy=1.15.3, libxml2]' })
    expect(attempts[1]).toEqual({
      message: expect.stringContaining('patch releases'),
      specs: ['scipy=1.15', 'libxml2'],
    })
  })

  test("Poetry's constraints become standard ones", () => {
    const table =
      'a = "^1.2"\nb = "^0.2.3"\nc = "~1.2.3"\nd = { version = "1.0", extras = ["x"], python = "<3.11" }\ne = { version = "*", optional = true }'
    expect(plan({ 'pyproject.toml': `[tool.poetry.dependencies]\n${table}` }).file('requirements.txt')).toBe(
      "a>=1.2,<2\nb>=0.2.3,<0.3\nc>=1.2.3,<1.3\nd[x]==1.0 ; python_version < '3.11'",
    )
  })

  test('an outdated uv.lock is not used', () => {
    expect(plan({ 'pyproject.toml': PROJECT, 'uv.lock': LOCK }).setting('export')).toBe('--frozen')
    const { setting, details } = plan({ 'pyproject.toml': PROJECT.replace('<3', '<2'), 'uv.lock': LOCK })
    expect([setting('export'), details[0]]).toEqual(['', expect.stringMatching(/uv lock.*numpy/)])
  })

  test.each<[string, Files, string]>([
    ['>=3.9.2,<3.12', {}, '3.11 3.10 3.9'],
    ['~=3.10.0', {}, '3.10'],
    ['==3.11.*', {}, '3.11'],
    ['==3.11.4', {}, '3.11.4'],
    ['>=3.8', { '.python-version': '3.10.4\n' }, '3.10'],
    ['>=3.8', { '.venv/pyvenv.cfg': 'uv = 0.3.1\nversion_info = 3.13.1' }, '3.13'],
    ['>=3.13', { '.python-version': 'my-env' }, '3.13 3.14'],
  ])('Python %s with %j is one of %s', (range, files, pythons) => {
    expect(plan({ 'pyproject.toml': `${PROJECT}requires-python = "${range}"`, ...files }).setting('pythons')).toBe(
      pythons,
    )
  })
})

test.each([
  ['python fit.py; ls | head', ''],
  ['cut -f1 a | sort | uniq', 'LC_COLLATE'],
  ['LC_ALL=C sort a', ''],
  ['sort -n a', 'LC_NUMERIC'],
  ['date +%s; date -d @0 +%b', 'LC_TIME TZ'],
])('the result of %j depends on %j', (script, uses) => {
  expect(plan({}, { argv: ['sh', '-c', script] }).setting('localeUses')).toBe(uses)
})

describe('a failed job', () => {
  const missing = "ModuleNotFoundError: No module named 'sklearn'\n"
  const explain = (output: string, failure: Partial<Failure> = {}, files: Files = { 'go.sh': '' }) =>
    explainSoftwareFailure({
      exitCode: 1,
      output,
      source: undefined,
      isManaged: true,
      host: 'lab',
      folder: makeFolder(files),
      ...failure,
    })

  test.each<[string, Partial<Failure>, string]>([
    [missing, {}, 'Activate an environment'],
    ['There are not enough slots available in the system to satisfy the 2', {}, '--cpus'],
    [missing, { source: 'your .venv', isInstalled: true }, 'works on this computer with your .venv'],
    [missing, { source: 'the software of lab' }, '--software lab:FOLDER'],
    [missing, { source: 'docker://python' }, 'The image has no sklearn'],
    ['there is no package called ‘Rcpp’', { source: 'pixi.toml' }, 'list that in pixi.toml'],
    ['env: ‘Rscript’: No such file or directory', {}, '[r-base]'],
    ['make: mpicc: No such file or directory', { source: 'environment.yml' }, 'Add openmpi'],
    ['sh: 1: bc: not found', {}, 'lab.yaml'],
    ['x.sh: line 2: bc: command not found', { isManaged: false }, 'module load'],
    ["env: 'go.sh': No such file or directory", {}, './go.sh'],
  ])('%j with %j gets: %s', (output, failure, hint) => {
    expect(explain(output, failure)).toContain(hint)
  })

  test.each([undefined, 'requirements.txt', 'pyproject.toml', 'uv.lock', 'environment.yml', 'pixi.toml'])(
    'with %s is never advised to install a guessed name',
    (source) => {
      for (const output of ["No module named 'attr'", 'attr: command not found', 'there is no package called ‘attr’']) {
        const [finding, ...advice] = explain(output, { source })?.split('. ') ?? []
        expect(finding).toMatch(/has no (\w+ )?attr$/)
        expect(advice.join()).not.toContain('attr')
      }
    },
  )

  test('is pointed to a file that was not used', () => {
    expect(explain(missing, {}, { '../requirements.txt': '' })).toContain('--software ../requirements.txt')
  })

  test.each(['cat: input: No such file or directory', "No module named 'a;rm'"])('%j gets no hint', (output) => {
    expect(explain(output)).toBeUndefined()
  })
})
