import { once } from 'node:events'
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cachedCliPackage } from '@muster/packaging/npm-packages.ts'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { openstackUserVariables, startOpenstackServer } from '../clouds/fakes/openstack-server.ts'
import { uuid } from '../clouds/fakes/openstack-world.ts'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'

const folder = mkdtempSync(join(tmpdir(), 'muster-npm-test-'))
const env = { HOME: folder, XDG_CONFIG_HOME: '', MUSTER_SERVER: '', MUSTER_PROGRAMS: '' }
const muster = (args: readonly string[], more = {}) =>
  startProgram(join(folder, 'bin/muster'), args, { cwd: folder, env: { ...env, ...more } })
let version = ''

beforeAll(async () => {
  const packed = await cachedCliPackage()
  version = packed.version
  const install = ['install', '--global', '--offline', '--no-audit', '--prefix', folder, packed.file]
  await outputOf(startProgram('npm', install, { cwd: folder, env }))
}, 120_000)
afterAll(() => rmSync(folder, { recursive: true, force: true }))

test('the package has no dependencies and no executables, and its deltas are small', () => {
  const files = readdirSync(join(folder, 'lib/node_modules'), { recursive: true, withFileTypes: true })
  const others = files
    .filter(({ parentPath }) => !parentPath.includes('muster-cli/examples'))
    .filter((file) => file.isFile() && !/\.(js|yaml|context|sh|py|md|delta)$/.test(file.name))
  expect(others.map(({ name }) => name).toSorted()).toEqual(['LICENSE', 'package.json'])
  const deltas = files.filter(({ name }) => name.endsWith('.delta'))
  expect(deltas).toHaveLength(3)
  expect(deltas.reduce((sum, file) => sum + statSync(join(file.parentPath, file.name)).size, 0)).toBeLessThan(14e6)
})

test('the installed CLI runs, and has its templates', async () => {
  expect(await outputOf(muster(['--version']))).toBe(`${version}\n`)
  expect(await outputOf(muster(['cluster', 'new']))).toContain('slurm')
})

test('the tutorial and the README copy all examples out of the package', { tags: ['git'] }, async () => {
  const root = join(import.meta.dirname, '../..')
  const [copy = 'false'] = /^cp .*/m.exec(readFileSync(join(root, 'docs/first-cluster.md'), 'utf8')) ?? []
  expect(readFileSync(join(folder, 'lib/node_modules/muster-cli/README.md'), 'utf8')).toContain(copy)
  const options = { cwd: folder, env: { ...env, npm_config_prefix: folder } }
  const copied = await outputOf(startProgram('sh', ['-ec', `${copy}; find examples -type f`], options))
  const tracked = await outputOf(startProgram('git', ['ls-files', 'examples', ':!*.gitignore'], { cwd: root }))
  expect(copied.split('\n').toSorted()).toEqual(tracked.split('\n').toSorted())
})

test('on Windows, commands that need a Unix shell point to WSL', async () => {
  mkdirSync(join(folder, 'windows'))
  const preload = join(folder, 'windows/preload.cjs')
  writeFileSync(preload, "Object.defineProperty(process, 'platform', { value: 'win32' })")
  const { code, stderr } = await muster(['cluster', 'ssh-config', 'lab'], { NODE_OPTIONS: `--require ${preload}` })
    .ended
  expect(stderr).toContain('wsl --install')
  expect(code).toBe(1)
})

const OPENRC = { OS_AUTH_URL: 'https://keystone.example/v3', OS_USER_ID: 'ada', OS_PASSWORD: 'x', OS_PROJECT_ID: 'lab' }

test('up speaks to a SOCKS proxy', async () => {
  const versions: number[] = []
  await using proxy = createServer((socket) =>
    socket.once('data', (greeting: Buffer) => {
      versions.push(greeting.readUInt8())
      socket.destroy()
    }),
  )
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const url = `socks5h://127.0.0.1:${(proxy.address() as AddressInfo).port}`
  await muster(['up', '--dry-run'], { ...OPENRC, HTTPS_PROXY: url, https_proxy: url }).ended
  expect(versions).toContain(5)
})

test('up explains a misspelled setting, and refuses a misspelled limit', async () => {
  const { stderr } = await muster(['up', '--dry-run', '--set', 'netwrk=x'], OPENRC).ended
  expect(stderr).toMatch(/error\[invalid\].*netwrk.*next:.*network/s)
  await outputOf(muster(['cluster', 'new', '--from', 'slurm']))
  const template = readFileSync(join(folder, 'slurm.yaml'), 'utf8')
  writeFileSync(join(folder, 'typo.yaml'), template.replace(' max:', ' maxx:'))
  expect((await muster(['up', 'typo.yaml'], OPENRC).ended).stderr).toContain('has an unknown key')
})

describe('from a git URL', { tags: ['git', 'rsync', 'ssh'], timeout: 1_800_000 }, () => {
  const home = join(folder, 'user')
  const [repository, prefix, tools] = [join(home, 'muster'), join(home, 'npm'), join(home, 'tools')]
  const NOBODY = '65534'
  const isRoot = process.getuid?.() === 0
  /** `npm run` passes on its own settings, such as its cache and `ignore-scripts`. */
  const npmSettings = Object.keys(process.env).filter((name) => /^npm_(?!config_registry$)/.test(name))
  const userEnv = {
    ...env,
    ...Object.fromEntries(npmSettings.map((name) => [name, undefined])),
    ...{ HOME: home, TMPDIR: home, USER: 'ada', XDG_CACHE_HOME: '', XDG_STATE_HOME: '' },
  }

  function asUser(command: string, variables = {}) {
    const user = isRoot ? [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups'] : []
    return startProgram('setpriv', [...user, '--', 'sh', '-ec', command], {
      cwd: home,
      path: [join(prefix, 'bin')],
      env: { ...userEnv, ...variables },
    })
  }
  // Users have no compiler and no Python.
  const install = (options: string) =>
    asUser(`PATH=${tools} npm install --global ${options} --prefix ${prefix} git+file://${repository}`)

  beforeAll(async () => {
    const files = await outputOf(startProgram('git', ['ls-files', '--cached', '--others', '--exclude-standard']))
    for (const file of files.split('\n').filter((one) => one !== '' && existsSync(join(PROJECT_ROOT, one))))
      cpSync(join(PROJECT_ROOT, file), join(repository, file), { verbatimSymlinks: true })
    chmodSync(folder, 0o755)
    if (isRoot) await outputOf(startProgram('chown', ['-R', `${NOBODY}:${NOBODY}`, home]))
    await outputOf(
      asUser(`mkdir tools; ln -s /usr/bin/* tools; for name in node npm npx; do ln -sf "$(command -v $name)" tools; done
        rm -f tools/cc tools/c++ tools/*gcc* tools/*g++* tools/clang* tools/make tools/python*
        cd muster; git init --quiet; git add --force .; git -c user.name=a -c user.email=a@example.org commit -qm all`),
    )
  }, 300_000)

  test('npm fails without --install-links, and names it', async () => {
    const { code, stderr } = await install('').ended
    expect(stderr).toContain('npm install --global --install-links')
    expect(code).not.toBe(0)
    expect(existsSync(join(prefix, 'bin/muster'))).toBe(false)
  })

  test("the README's line installs a muster that runs a job and plans a cluster", async () => {
    expect(readFileSync(join(PROJECT_ROOT, 'README.md'), 'utf8')).toContain('npm install --global --install-links git+')
    await outputOf(install('--install-links'))
    rmSync(repository, { recursive: true })
    const installed = readdirSync(join(prefix, 'lib/node_modules/muster-cli'), { recursive: true, encoding: 'utf8' })
    expect(installed.filter((path) => path.includes('node_modules') || path.endsWith('.ts'))).toEqual([])
    expect(installed.filter((path) => path.endsWith('.delta'))).toHaveLength(6)
    expect(installed).toContain('examples/sweep/fit.py')

    const job = "muster run --cluster localhost --allow-direct --software none -- sh -c 'rev < in > out'"
    await outputOf(asUser(`mkdir project; cd project; echo retsum > in; ${job}`))
    expect(readFileSync(join(home, 'project/out'), 'utf8')).toBe('muster\n')

    const server = await startOpenstackServer()
    onTestFinished(() => server.close())
    server.images.push({ id: uuid('b', 2), name: 'Debian 13', visibility: 'public' })
    const { stdout, stderr } = await asUser('muster up --dry-run', openstackUserVariables(server)).ended
    expect(stdout + stderr).toMatch(/head .*Debian 13.*Nothing was changed/s)
  })
})
