import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { machine } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { outputOf } from '../program.ts'
import { type Account, createAccount } from './account.ts'
import { type Files, type Mirror, startMirror } from './mirror.ts'

const PROJECT = `[project]
name = "study"
version = "1"
requires-python = ">=3.10"
dependencies = ["alpha<2", "appnope; sys_platform == 'darwin'"]
optional-dependencies = { more = ["beta"] }
scripts = { study = "study:main" }
[build-system]
requires = ["setuptools"]
build-backend = "setuptools.build_meta"
`
const code = (text: string) => ({
  'pyproject.toml': PROJECT,
  'src/study/__init__.py': `import alpha\ndef main(): print('${text}')`,
})

describe('real environments', { tags: ['conda'], timeout: 600_000 }, () => {
  let mirror: Mirror
  let account: Account
  const run = (files: Files, command: string | readonly string[]) => outputOf(account.submit(files, command).start())
  beforeAll(async () => {
    mirror = await startMirror('real')
    account = createAccount(mirror)
    mirror.addWheel('alpha', '1')
    mirror.addWheel('alpha', '2')
    mirror.addWheel('beta', '1')
    mirror.addWheel('appnope', '1', 'py3-none-macosx_11_0_arm64')
    // Builds get the real setuptools from the index.
    const pack = `cp -r $CONDA_PREFIX/lib/python3.11/ensurepip/_bundled/setuptools*.whl ~; cd; printf setuptools*`
    const wheel = await run({ 'environment.yml': 'dependencies: [python=3.11]' }, pack)
    mirror.addDistribution('setuptools', wheel, readFileSync(join(account.home, wheel)))
  })
  beforeEach(() => account.setMirrors())
  afterAll(() => {
    mirror.close()
    account.remove()
  })

  test('pip: a freeze from Windows installs, another worker gets the same versions, and pip changes only its own run', async () => {
    mirror.addWheel('gamma', '1')
    const files = {
      'requirements.txt': Buffer.from('\uFEFFpywin32==306\r\ngamma @ file:///C:/b/gamma_16/work\r\n', 'utf16le'),
    }
    const job = account.submit(files, 'python -m gamma')
    expect(await outputOf(job.start())).toBe('gamma 1\n')
    expect(readFileSync(join(job.run, 'packages.txt'), 'utf8')).toMatch(/python-3\.12.*\ngamma==1\n$/s)
    mirror.addWheel('gamma', '2')
    expect(await outputOf(job.start('second'))).toBe('gamma 1\n')
    expect(await run(files, 'pip uninstall -qy gamma || pip install -qU gamma; python -m gamma')).toBe('gamma 2\n')
    expect(await run(files, 'uv run python -m gamma')).toBe('gamma 1\n')
  })

  test.each([
    ['3.9', 'cp39-cp39'],
    ['3.7', 'cp37-cp37m'],
  ])('pip: an old pin gets Python %s', async (version, tag) => {
    mirror.addWheel('old', version, `${tag}-manylinux2014_${machine()}`)
    expect(await run({ 'requirements.txt': `old==${version}` }, 'python -m old; python -V')).toContain(
      `Python ${version}.`,
    )
  })

  test('pip: old pins choose the Python of an environment.yml too', async () => {
    mirror.addWheel('dated', '1', `cp311-cp311-manylinux2014_${machine()}`)
    expect(await run({ 'environment.yml': 'dependencies: [python>=3.7, pip: [dated]]' }, 'python -m dated')).toBe(
      'dated 1\n',
    )
  })

  test('pip: a worker without git installs the commit that the first one resolved', async () => {
    const files = { 'library/setup.py': "import setuptools; setuptools.setup(name='own', py_modules=['own'])" }
    const { run: folder } = account.submit(files, 'true')
    const commit = (text: string) =>
      outputOf(
        account.shell(
          'cd $1/files/library; echo "print($2)" >own.py; git init; git add .; git -c user.name=a -c user.email=a commit -m a',
          [folder, text],
        ),
      )
    await commit('1')
    const job = account.submit({ 'requirements.txt': `-e git+file://${folder}/files/library#egg=own` }, 'python -m own')
    expect(await outputOf(job.start())).toBe('1\n')
    await commit('2')
    expect(await outputOf(job.start('second', account.pathWithout(/^git/)))).toBe('1\n')
  })

  test('pip: a wrong name, a private index and one that is down are explained', async () => {
    const attempt = async (text: string, ...variables: string[]) =>
      (await account.submit({ 'requirements.txt': text }, 'true').start('first', ...variables).ended).stderr
    expect(await attempt('alhpa')).toMatch(/alhpa was not found.*next: Correct/s)
    expect(await attempt(`-i ${mirror.url}/private/simple\nalpha`)).toContain('requires credentials')
    expect(await attempt(`x @ git+${mirror.url}/private/x.git`)).toContain('requires credentials')
    account.setMirrors('pypi=http://127.0.0.1:1')
    expect(await attempt('alpha', 'UV_HTTP_RETRIES=0')).toContain('--install-on login')
  })

  test('pip: a secret in an address works on every worker, and is not recorded', async () => {
    const url = `${mirror.url.replace('//', `//ada:\${TOKEN}@`)}/private/files/beta-1-py3-none-any.whl`
    const job = account.submit({ 'requirements.txt': `beta @ ${url}` }, 'python -m beta')
    for (const worker of ['first', 'second']) expect(await outputOf(job.start(worker, 'TOKEN=sesame'))).toBe('beta 1\n')
    expect(await account.shell('grep -r sesame muster-runs').ended).toMatchObject({ code: 1 })
  })

  test.each([
    ['pyproject.toml', {}],
    ['environment.yml', { 'environment.yml': 'dependencies: [python=3.12, pip: [-e .]]' }],
  ])('project: two runs share the dependencies of %s, and each imports its own code', async (_name, files) => {
    const first = account.submit({ ...code('A'), ...files }, 'study')
    const second = account.submit({ ...code('B'), ...files }, 'study')
    expect(await outputOf(first.start())).toBe('alpha 1\nA\n')
    expect(await second.start().ended).toMatchObject({ stdout: 'alpha 1\nB\n', stderr: '' })
    expect(await outputOf(first.start())).toBe('alpha 1\nA\n')
    expect(readFileSync(join(first.run, 'manifest'), 'utf8')).toContain('src/study.egg-info/PKG-INFO')
  })

  test("project: uv.lock is installed from the mirror, and `uv run` builds nothing in the job's folder", async () => {
    const files = {
      ...code('A'),
      'pyproject.toml': PROJECT.replace('"alpha<2"', '"alpha<2", "local"').concat(
        '[tool.uv.sources]\nlocal.path = "local-1-py3-none-any.whl"',
      ),
      'local-1-py3-none-any.whl': mirror.addWheel('local', '1'),
    }
    const lock = await outputOf(account.submit(files, 'uv lock; cat uv.lock', { choice: 'none' }).start())
    mirror.addWheel('beta', '2')
    const job = account.submit({ ...files, 'uv.lock': lock.replaceAll(mirror.url, 'https://index.invalid') }, [
      'uv',
      'run',
      '--extra',
      'more',
      'python',
      '-c',
      'import study, beta, local',
    ])
    expect(await outputOf(job.start())).toBe('alpha 1\nbeta 1\nlocal 1\n')
    expect(existsSync(join(job.run, 'files/.venv'))).toBe(false)
  })

  test.each(['', '# [tool.uv]\n# prerelease = "allow"\n'])(
    'project: a script brings its inline metadata %j',
    async (more) => {
      const script = `#!/usr/bin/env -S uv run --script\n# /// script\n# requires-python = "<3.12"\n# dependencies = ["alpha==1"]\n${more}# ///\nimport alpha, sys; print(sys.prefix, sys.version)`
      expect(await run({ 'fit.py': script }, ['./fit.py'])).toMatch(/^alpha 1\n.*software\/env-\S+ 3\.11/)
    },
  )

  test('project: an extension is built on a worker without a compiler', async () => {
    const files = {
      'requirements.txt': '-e .',
      'setup.py': "from setuptools import *; setup(name='fast', ext_modules=[Extension('fast', ['fast.c'])])",
      'fast.c': `#include <Python.h>
static PyModuleDef module = { PyModuleDef_HEAD_INIT, "fast", "compiled" };
PyMODINIT_FUNC PyInit_fast(void) { return PyModule_Create(&module); }`,
    }
    const job = account.submit(files, ['python', '-c', 'import fast; print(fast.__doc__)'])
    expect(await outputOf(job.start('first', account.pathWithout(/cc$|\+\+$/)))).toBe('compiled\n')
    expect(readFileSync(join(job.run, 'manifest'), 'utf8')).toContain('.so"')
  })

  test('project: Poetry keeps its locked versions', async () => {
    const files = {
      'pyproject.toml': '[tool.poetry.dependencies]\npython = "^3.10"\nalpha = "*"',
      'poetry.lock': '[[package]]\nname = "alpha"\nversion = "1"',
    }
    expect(await run(files, ['poetry', 'run', 'python', '-m', 'alpha'])).toBe('alpha 1\n')
  })

  test("pixi: a manifest for a Mac runs its tasks in the job's folder", async () => {
    const manifest = `workspace = { channels = ["conda-forge"], platforms = ["osx-arm64"] }
dependencies = { python = "3.12.*", appnope = "*" }
activation.env = { OUT = "out.txt" }
tasks = { first = "echo ok > $OUT" }
environments = { work = ["fit"] }
[feature.fit]
pypi-dependencies = { alpha = "<2" }
tasks = { fit = { cmd = "python -m alpha", depends-on = ["first"] } }`
    const job = account.submit({ 'pixi.toml': manifest }, ['pixi', 'run', 'fit'], {
      namedVariables: new Map([['OUT', 'unset']]),
    })
    expect(await outputOf(job.start())).toBe('alpha 1\n')
    expect(readdirSync(join(job.run, 'files'))).toEqual(['out.txt', 'pixi.toml'])
    expect(readFileSync(join(job.run, 'files/pixi.toml'), 'utf8')).toBe(manifest)
  })

  test('pixi: a lock file keeps its versions, and is installed from the mirror', async () => {
    const manifest = (host: string, version: string) => ({
      'pixi.toml': `[workspace]\nchannels = ["${host}/conda-forge"]\nplatforms = ["linux-${machine().replace('x86_', '')}"]\n[dependencies]\nmake = "${version}"`,
    })
    const lock = await outputOf(
      account
        .submit(manifest(`${mirror.url}/conda`, '4.3.*'), 'pixi lock >&2; cat pixi.lock', { choice: 'none' })
        .start(),
    )
    const files = {
      ...manifest('https://conda.invalid', '*'),
      'pixi.lock': lock.replaceAll(`${mirror.url}/conda`, 'https://conda.invalid'),
    }
    expect(await run(files, ['pixi', 'run', 'make', '--version'])).toContain('GNU Make 4.3\n')
  })

  test("notebook: the kernel runs in the folder's environment", async () => {
    const files = { 'requirements.txt': 'alpha==1', 'cell.py': 'import alpha, sys; print(sys.prefix)' }
    const expected = await run(files, 'python cell.py')
    const job = account.submit(files, 'exec bash $MUSTER_RUN/program/shell/notebook.sh', { isNotebook: true })
    const server = job.start()
    onTestFinished(async () => void (await server.stop()))
    const address = () => readFileSync(join(job.run, 'notebook'), 'utf8')
    await expect
      .poll(() => (server.child.exitCode === null ? address() : server.stderr()), { timeout: 400_000 })
      .toContain('\n')
    expect(address()).toMatch(/^\d+ \w+\n$/)
    const [port, token] = address().trim().split(' ')
    expect(server.stderr()).toContain('Installing JupyterLab')
    expect((await fetch(`http://127.0.0.1:${port}/api/kernels`)).status).toBe(403)
    async function runCell() {
      const response = await fetch(`http://127.0.0.1:${port}/api/kernels?token=${token}`, { method: 'POST' })
      const { id } = (await response.json()) as { id: string }
      const socket = new WebSocket(`ws://127.0.0.1:${port}/api/kernels/${id}/channels?token=${token}`)
      const header = { msg_id: '1', msg_type: 'execute_request', session: id, version: '5.3' }
      const content = { code: files['cell.py'], silent: false }
      let output = ''
      socket.onopen = () =>
        socket.send(JSON.stringify({ header, parent_header: {}, metadata: {}, channel: 'shell', content }))
      socket.onmessage = ({ data }) => {
        output += JSON.parse(data).content.text ?? ''
      }
      await expect.poll(() => output).toBe(expected)
      socket.close()
    }
    // Kernels that start together must not get the same sockets.
    await Promise.all([runCell(), runCell(), runCell()])
    const processes = await outputOf(account.shell('ps -eww -o args'))
    expect(processes + server.stdout() + server.stderr()).not.toContain(token)
  })

  test('image: it is pulled once through the mirror, and also runs from a file', async () => {
    mirror.addImage('library/shell', machine() === 'x86_64' ? 'amd64' : 'arm64')
    const job = account.submit({ input: ' input ' }, 'cat /etc/image input; echo "$COLOR"; echo >output', {
      image: 'docker://shell',
    })
    expect(await outputOf(job.start())).toBe('library/shell input red\n')
    expect(existsSync(join(job.run, 'files/output'))).toBe(true)
    mirror.requests.length = 0
    const colored = account.submit({}, 'echo "$COLOR"', { image: 'docker://shell' }, { COLOR: '$(blue)' })
    expect(await colored.start().ended).toMatchObject({
      stdout: '$(blue)\n',
      stderr: '',
    })
    expect(mirror.requests).toEqual([])

    await outputOf(
      account.shell(
        'PATH=$(echo "$1"/first/*/software/tool-apptainer-*/bin):$PATH; apptainer pull --no-https own.sif "$2"',
        [account.root, `${mirror.url.replace('http', 'docker')}/library/shell`],
      ),
    )
    const files = { 'own.sif': readFileSync(join(account.home, 'own.sif')) }
    expect(await outputOf(account.submit(files, 'cat /etc/image', { image: 'own.sif', hasGpus: true }).start())).toBe(
      'library/shell',
    )
  })

  test.each([
    ['ada/other', 'docker build --platform'],
    ['ada/missing', "Check the image's name"],
  ])('image: %s is explained', async (name, hint) => {
    mirror.addImage('ada/other', 's390x')
    expect(await account.submit({}, 'true', { image: `docker://${name}` }).start().ended).toMatchObject({
      code: 125,
      stderr: expect.stringContaining(hint),
    })
  })
})
