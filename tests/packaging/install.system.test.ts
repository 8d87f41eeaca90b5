import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { architectureOf, tripletOf } from '@muster/packaging/architecture.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { launchChromium, openPage } from '../browser/chromium.ts'
import { pairInPage } from '../browser/page-actions.ts'
import { CHROMIUM } from '../needs/catalog.ts'
import { CLIENT_SCOPES, exerciseGeneratedClient } from '../openapi/generated-client.ts'
import { startPostgres } from '../postgres/postgres-server.ts'
import { findPostgresPrograms } from '../postgres/program-folders.ts'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'
import { type StockMachine, startStockMachine } from '../stock-images/stock-machine.ts'
import { installFromConda } from '../trees/conda.ts'
import { until } from '../until.ts'

const folder = mkdtempSync(join(tmpdir(), 'muster-install-'))
/** Set MUSTER_RELEASE to test a release that is already built. */
const release = process.env['MUSTER_RELEASE'] ?? join(folder, 'release')
/** Caddy signs names under `.local` itself. */
const DOMAIN = 'muster.local'
const PASSWORD = 'a long and unusual passphrase'
const TIMEOUT_MS = 1_800_000

const run = async (program: string, ...args: readonly string[]) => (await outputOf(startProgram(program, args))).trim()

afterAll(() => rmSync(folder, { recursive: true, force: true }))

describe('a release', {
  tags: [
    'chromium',
    'appliance',
    'lab',
    'rpmbuild',
    'systemd-nspawn',
    'arm64-libraries',
    'buildah',
    'qemu-aarch64',
    'x64',
  ],
  timeout: TIMEOUT_MS,
}, () => {
  beforeAll(async () => {
    if (existsSync(release)) return
    const [main, key] = [join(PROJECT_ROOT, 'packaging/src/release/main.ts'), join(folder, 'key')]
    await run(process.execPath, main, 'keygen', '--out', key)
    await run(process.execPath, main, 'build', '--fast', '--key', key, '--out', release)
  }, TIMEOUT_MS)

  test('has a checksum for every file', async () => {
    const checked = await outputOf(startProgram('sha256sum', ['--check', 'SHA256SUMS'], { cwd: release }))
    const files = readdirSync(release).filter((name) => name !== 'SHA256SUMS')
    expect(files.filter((name) => /^muster-appliance-.*\.(ova|qcow2|cdx\.json)$/.test(name))).toHaveLength(3)
    expect(checked.trim().split('\n')).toEqual(files.sort().map((name) => `${name}: OK`))
  })

  test('has an arm64 CLI that works, also on another processor model than it was built on', async () => {
    const cli = join(folder, 'arm64/usr/bin/muster')
    await run('dpkg-deb', '--extract', fileOf(/^muster_.*_arm64\.deb$/), join(folder, 'arm64'))
    expect(architectureOf(cli)).toBe('arm64')
    const emulation = ['-cpu', 'cortex-a72', '-L', `/usr/${tripletOf('arm64')}`]
    const ended = await startProgram('qemu-aarch64', [...emulation, cli, '--help']).ended
    expect(ended).toMatchObject({ code: 0, stdout: expect.stringContaining('cluster'), stderr: '' })
  })

  test('installs by the guide on stock Debian, up to a paired machine, in at most eight commands', async () => {
    const [onServer, onMachine] = [commandsOf('Install the package'), commandsOf('Pair a machine')]
    expect(onServer.length + onMachine.length).toBeLessThanOrEqual(8)
    await using server = await startStockMachine({ packages: ['caddy', 'sudo'], binds: { '/mnt': release } })
    const doctor = () => server.must(commandsOf('Check the installation').join('\n'))
    let link = ''
    for (const command of onServer) {
      if (command.startsWith('systemctl enable'))
        expect(await doctor()).toMatch(/no store .* yet.*ok +releases: stable/s)
      link = (await server.must(`cd /mnt; ${command}`)).split(' ').at(-1) ?? ''
    }
    expect(await doctor()).not.toMatch(/^(warning|error)/m)

    const address = (await server.must('hostname -I')).split(' ')[0] ?? ''
    await using browser = await launchBeside(server, address)
    const { page, consoleErrors } = await openPage(browser, `https://${DOMAIN}`)
    await page.goto(link)
    await page.getByLabel('Username', { exact: true }).fill('ada')
    await page.getByLabel('Password', { exact: true }).fill(PASSWORD)
    await page.getByRole('button', { name: 'Create account' }).click()
    await page.getByLabel('Install muster-agent').waitFor()
    const [cli = '', cloudAgent = ''] = commandsOf('Get the CLI and the agents')
    expect(await page.getByLabel(/^Install muster/).allTextContents()).toEqual([cli, ...onMachine, cloudAgent])

    const machine = await addClient(server, address)
    const pin = /PIN +(\S+)/.exec(await machine.must(onMachine.join('\n')))?.[1] ?? ''
    await page.goto('/pair')
    await page.getByLabel('Install muster-agent').waitFor()
    await pairInPage(page, pin)
    expect(consoleErrors).toEqual([])

    await machine.must(`useradd --create-home ada && su - ada -c '${cli}'`)
    const muster = `NODE_EXTRA_CA_CERTS=${AUTHORITY} muster --server https://${DOMAIN}`
    await machine.must(`echo '${PASSWORD}' | su - ada -c '${muster} login --login ada --password-stdin'`)
    expect(await machine.must(`su - ada -c '${muster} machine list'`)).toContain(await machine.must('hostname'))
    await machine.must(cloudAgent)
    await machine.must('systemd-analyze verify muster-cloud-agent.service')
    expect(await machine.must('muster-cloud-agent --version')).toBe(await server.must('muster-coordinator --version'))
  })

  describe('with the tools of other projects', { tags: ['conda'] }, () => {
    const tool = (name: string) => join(folder, 'tools/bin', name)
    beforeAll(() => {
      const packages = ['actionlint', 'caddy', 'docker-compose']
      installFromConda({ folder: '/tools', packages, links: {} }, folder, (line) => process.stderr.write(`${line}\n`))
    }, TIMEOUT_MS)

    test('actionlint accepts the workflows', async () => {
      expect(await startProgram(tool('actionlint'), [], { cwd: PROJECT_ROOT }).ended).toMatchObject({
        code: 0,
        stdout: '',
      })
    })

    test('the compose file is valid, and the image serves a generated client with its settings', async () => {
      const env = { MUSTER_DOMAIN: DOMAIN, POSTGRES_PASSWORD: 'unused', HOME: folder }
      const composed = startProgram(tool('docker-compose'), ['config', '--format=json'], { cwd: release, env })
      const { services, configs } = JSON.parse(await outputOf(composed))
      writeFileSync(join(folder, 'Caddyfile'), configs.caddy.content)
      await outputOf(startProgram(tool('caddy'), ['validate', '--config', 'Caddyfile'], { cwd: folder, env }))
      writeFileSync(join(folder, 'coordinator.ini'), configs.coordinator.content)

      await using stack = new AsyncDisposableStack()
      const postgres = await startPostgres(findPostgresPrograms() ?? '')
      stack.defer(postgres.stop)
      await run('chmod', 'a+x', postgres.socketFolder)
      const storage = ['--root', join(folder, 'storage'), '--runroot', join(folder, 'run'), '--storage-driver=vfs']
      const buildah = (...args: readonly string[]) => run('buildah', ...storage, ...args)
      await buildah('pull', `oci-archive:${fileOf(/x64\.oci\.tar$/)}`)
      const container = await buildah('from', '--pull-never', services.coordinator.image)
      const { config } = JSON.parse(await buildah('inspect', container)).OCIv1
      expect(config.User).toBe('65532:65532')
      const options = [
        '--isolation=chroot',
        '--cap-drop=ALL',
        `--volume=${folder}/coordinator.ini:${services.coordinator.configs[0].target}:ro`,
        `--volume=${postgres.socketFolder}:/postgres`,
        '--env=DATABASE_URL=postgres://postgres@localhost/postgres?host=/postgres',
      ]
      const onLoopback = ['--listen=localhost:0', '--mesh-listen=/ip4/127.0.0.1/tcp/0']
      const command = ['buildah', ...storage, 'run', ...options, container, '--', ...config.Entrypoint, ...config.Cmd]
      // The PID namespace ends all of buildah's processes together.
      const image = startProgram('unshare', ['--pid', '--kill-child', '--mount-proc', ...command, ...onLoopback])
      stack.defer(async () => void (await image.stop('SIGKILL')))
      const printed = (pattern: RegExp) =>
        until(`the image to print ${pattern}`, () => {
          if (image.child.exitCode !== null) throw new Error(image.stderr())
          return pattern.exec(image.stdout() + image.stderr())?.[1]
        })
      const url = await printed(/"origin":"([^"]+)"/)
      await exerciseGeneratedClient({ url, token: await createOperator(url, await printed(/setup#(\S+)\n/)) })
      const sum = /(\w{64}) muster-agent arm64/.exec(await (await fetch(`${url}/install/agent.sh`)).text())?.[1]
      expect((await fetch(`${url}/dist/sha256/${sum}`, { method: 'HEAD' })).status).toBe(200)
    })
  })
})

function fileOf(pattern: RegExp): string {
  return join(release, readdirSync(release).find((name) => pattern.test(name)) ?? pattern.source)
}

/** The commands in a section of the operator's guide, with the DNS name replaced as the guide says. */
function commandsOf(heading: string): readonly string[] {
  const guide = readFileSync(join(PROJECT_ROOT, 'docs/guides/operating/install.md'), 'utf8').replaceAll(
    'muster.example.org',
    DOMAIN,
  )
  const section = guide.split('\n## ').find((text) => text.startsWith(`${heading}\n`))
  if (section === undefined) throw new Error(`the guide has no section "${heading}"`)
  return [...section.matchAll(/```sh\n(.*?)\n```/gs)].flatMap(([, block = '']) => block.split('\n'))
}

/** Starts Chromium on the laptop in the server's network. */
function launchBeside({ laptop }: StockMachine, address: string) {
  const launcher = join(folder, 'chromium')
  const flags = `--ignore-certificate-errors --no-proxy-server --host-resolver-rules='MAP ${DOMAIN} ${address}'`
  writeFileSync(launcher, `#!/bin/sh\nexec ip netns exec ${laptop.namespace} ${CHROMIUM} "$@" ${flags}\n`, {
    mode: 0o755,
  })
  return launchChromium(launcher)
}

const AUTHORITY = '/usr/local/share/ca-certificates/caddy.crt'

/** Boots a machine with sudo that resolves the server's name and trusts its certificate, as any would on the internet. */
async function addClient(server: StockMachine, address: string): Promise<StockMachine> {
  const certificate = await server.must('cat /var/lib/caddy/.local/share/caddy/pki/authorities/local/root.crt')
  const machine = await server.addMachine('client')
  await machine.must(`set -e
    rm /usr/local/bin/muster-agent
    apt-get update && apt-get install --yes -o Dpkg::Options::=--force-confnew sudo
    echo '${address} ${DOMAIN}' >> /etc/hosts
    echo '${certificate}' | tee ${AUTHORITY} >> /etc/ssl/certs/ca-certificates.crt
    systemctl set-environment NODE_EXTRA_CA_CERTS=${AUTHORITY}`)
  return machine
}

/** @returns an API token of the new operator */
async function createOperator(url: string, setupToken: string): Promise<string> {
  const post = async (path: string, body: object, cookie = '') => {
    const headers = { 'content-type': 'application/json', 'sec-fetch-site': 'same-origin', cookie }
    const response = await fetch(`${url}/api/v2/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })
    expect(response.status, await response.clone().text()).toBe(201)
    return response
  }
  const { headers } = await post('accounts', { login: 'ada', password: PASSWORD, setupToken })
  const cookie = headers
    .getSetCookie()
    .map((line) => line.split(';')[0])
    .join('; ')
  const issued = await post('tokens', { name: 'client', scopes: CLIENT_SCOPES, expiresInDays: 1 }, cookie)
  return JSON.parse(await issued.text()).token
}
