// @module-tag ssh
// @module-tag slow

import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { backUpChanges } from '@muster/cli/gateway/back-up-changes.ts'
import { gatewayDeps } from '@muster/cli/gateway/gateway-deps.ts'
import { GATEWAY_FORMAT } from '@muster/clouds/cloud/gateway-names.ts'
import { defaultUid } from '@muster/clusters/definition/validate-users.ts'
import { saveGatewayRecord } from '@muster/gateway/access/gateway-records.ts'
import { formatRestoreWarning, readBackup, refreshBackups } from '@muster/gateway/remote/gateway-backups.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { readEnvironment } from '@muster/runtime/workstation/environment.ts'
import { createTerminal } from '@muster/runtime/workstation/terminal/terminal.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { signUp } from '../running/account.ts'
import { until } from '../until.ts'
import { type CommandLine, createCommandLine } from './harness/command-line.ts'
import { FAKE_CATALOG, type PlayedAgent, startFakeAgent } from './harness/fake-cloud-agent.ts'
import { type CoordinatorHere, startCoordinatorHere } from './harness/in-process-coordinator.ts'
import { sshKeyOf } from './harness/ssh-keys.ts'

let coordinator: CoordinatorHere
let cli: CommandLine
let agent: PlayedAgent
let api: ApiClient
let token = ''
let home = ''

beforeAll(async () => {
  coordinator = await startCoordinatorHere()
  cli = createCommandLine(coordinator.url)
  api = (await signUp(coordinator.url, 'alice')).api
  token = (await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })).token
  home = join(cli.folder, 'her home')
  mkdirSync(join(home, '.ssh'), { recursive: true })
  writeFileSync(join(home, '.ssh/work.pub'), `${sshKeyOf('alice')}\n`)
  await coordinator.publishBuiltIn()
  agent = await startFakeAgent(coordinator.url, (await muster('cloud', 'add', 'north')).stdout.trim(), FAKE_CATALOG)
})
afterAll(async () => {
  await agent[Symbol.asyncDispose]()
  cli[Symbol.dispose]()
  await coordinator.stop()
})

const muster = (...args: readonly string[]) => cli.run(args, { env: { MUSTER_TOKEN: token, HOME: home } })

function definition(name: string, ...users: readonly string[]): string {
  const listed = JSON.stringify(users.map((user) => ({ name: user, keys: [sshKeyOf(user)] })))
  return cli.file(
    `${name}.yaml`,
    `apiVersion: muster/v1
kind: Cluster
metadata: { name: ${name} }
services:
  - { name: head, type: fixed, access: public, context: muster/script, parameters: { message: head } }
  - { name: worker, type: scalable, max: 2 }
  - { name: worker-large, type: scalable, max: 2 }
clouds: [{ agent: north }]
users: ${listed}
`,
  )
}

async function deploy(name: string, ...users: readonly string[]) {
  const ended = await muster('up', definition(name, ...users), '--yes', '--no-ssh')
  expect(ended.code, ended.stderr).toBe(0)
  return ended
}

async function usersOf(name: string): Promise<readonly string[]> {
  const { stdout } = await muster('cluster', 'user', 'list', name)
  return Array.from(stdout.matchAll(/^(\S+) +\d+ +(\w+)/gm), ([, user, role]) => `${user} ${role}`)
}

test.each(['slurm', 'htcondor'])('the ready-made %s cluster is planned without saving a context', async (name) => {
  await muster('cluster', 'new', '--from', name, '--out', cli.folder)
  const { stdout } = await muster('up', '--dry-run', join(cli.folder, `${name}.yaml`), '--cloud', 'north', '--json')
  expect(JSON.parse(stdout)).toMatchObject({
    users: [{ name: 'alice', admin: true }],
    definition: { services: [{ context: expect.stringMatching(/^muster\/\w+-head@1$/) }, {}] },
  })
})

describe('muster cluster user', () => {
  test('changes users, who return with their uids and keys after down and up', async () => {
    const { stderr } = await deploy('lab', 'bob')
    expect(stderr).toMatch(/Users: alice \(admin\), bob\.\nYou log in as alice, with the key SHA256:\S{43} alice\./)
    expect((await muster('status', 'lab')).stdout).toContain('ssh alice@192.0.2.1 ')
    const added = await muster('cluster', 'user', 'add', 'lab', 'emmy', '--key', cli.file('emmy.pub', sshKeyOf('emmy')))
    expect(added).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('is a user of lab, confirmed by 1 of 1 machine'),
    })
    // Another person's key must not open her account by mistake.
    const addKey = (...flags: readonly string[]) =>
      muster('cluster', 'user', 'add', 'lab', 'emmy', '--key', sshKeyOf('lise'), ...flags)
    expect([(await addKey()).code, (await addKey('--yes')).code, (await addKey()).code]).toEqual([64, 0, 0])
    const lastAdmin = await muster('cluster', 'user', 'remove', 'lab', 'alice')
    expect(lastAdmin).toMatchObject({ code: 64, stderr: expect.stringContaining('alice is the only admin') })
    expect(await muster('cluster', 'user', 'remove', 'lab', 'bob')).toMatchObject({ code: 64 })
    expect(await muster('cluster', 'user', 'remove', 'lab', 'bob', '--yes')).toMatchObject({ code: 0 })
    const file = join(cli.folder, 'lab.yaml')
    expect(JSON.parse((await muster('up', '--dry-run', '--json')).stdout)).toMatchObject({ hasChanges: false })
    expect(await muster('cluster', 'scale', 'lab', 'worker=1')).toMatchObject({ code: 0 })
    expect(await usersOf('lab')).toEqual(['alice admin', 'emmy user', 'bob removed'])
    const before = (await muster('cluster', 'user', 'list', 'lab')).stdout
    expect(await muster('down', '--yes')).toMatchObject({ code: 0 })
    expect(await muster('up', file, '--yes', '--no-ssh')).toMatchObject({ code: 0 })
    expect((await muster('cluster', 'user', 'list', 'lab')).stdout).toBe(before)
    expect(await muster('down', '--yes')).toMatchObject({ code: 0 })
  })

  test('refuses bad input without quoting a private key, and fails if a machine does', async () => {
    await deploy('refusing')
    const add = (...args: readonly string[]) => muster('cluster', 'user', 'add', 'refusing', ...args)
    const secret = await add('emmy', '--key', cli.file('id', '-----BEGIN OPENSSH PRIVATE KEY-----\nsesame\n'))
    expect(secret).toMatchObject({ code: 65, stderr: expect.not.stringContaining('sesame') })
    expect(await add('emmy')).toMatchObject({ code: 64 })
    expect(await add('root', '--key', sshKeyOf('root'))).toMatchObject({ code: 65 })
    expect(await add('alice', '--uid', '5000')).toMatchObject({ code: 65 })
    agent.outcome = 'failed'
    const failed = await add('emmy', '--key', sshKeyOf('emmy'))
    agent.outcome = 'configured'
    expect(failed).toMatchObject({ code: 1, stdout: expect.stringContaining('not yet on head-0') })
  })
})

describe('muster cluster ssh-config', () => {
  test('configures ssh, which fetches the host keys of a cluster that was deployed again', async () => {
    await deploy('login')
    const config = join(home, '.ssh/config')
    writeFileSync(config, 'Host other\n  User somebody\n')
    // As a process, because ssh runs the program that has written its configuration.
    const env = { MUSTER_TOKEN: token, HOME: home }
    expect(await cli.start(['cluster', 'ssh-config', 'login'], { env }).ended).toMatchObject({ code: 0 })
    const settingsOf = async (host: string) =>
      (
        await promisify(execFile)('ssh', ['-F', config, '-G', host], { env: { ...env, PATH: '/usr/bin:/bin' } })
      ).stdout.split('\n')
    const knownHosts = () => readFileSync(join(home, '.ssh/muster/login.known_hosts'), 'utf8')
    // On the computer that started the cluster, `down` would remove the ssh settings and keep the host keys.
    const deleteElsewhere = async () => {
      rmSync(join(cli.folder, 'config/muster/clusters.json'))
      await muster('down', 'login', '--yes')
      rmSync(join(cli.folder, 'config/muster/carry-over.json'))
    }
    const before = knownHosts()
    expect(new Set(before.match(/AAAA\S+/g)).size).toBe(3)
    await deleteElsewhere()
    await deploy('login')
    expect(await settingsOf('login')).toEqual(
      expect.arrayContaining([
        'hostname 192.0.2.1',
        'user alice',
        'hostkeyalias head.login.muster',
        `identityfile ${home}/.ssh/work`,
      ]),
    )
    // One lookup gives up after a few seconds.
    await until('the new host keys', async () => (await settingsOf('login')) && (knownHosts() !== before || undefined))
    await deleteElsewhere()
    expect(await settingsOf('worker-large-north-3.login')).toContain('hostkeyalias worker-large.login.muster')
    expect(await settingsOf('other')).toContain('user somebody')
    await muster('cluster', 'ssh-config', 'login', '--remove')
    expect(await settingsOf('login')).toContain('hostname login')
  }, 120_000)
})

describe('invitations', () => {
  let invitation = ''
  let laptop = ''
  const asEmmy = (...args: readonly string[]) =>
    cli.run(args, { env: { HOME: laptop, XDG_CONFIG_HOME: laptop, MUSTER_SERVER: '', PATH: '/usr/bin:/bin' } })
  const accept = (text: string, ...flags: readonly string[]) => asEmmy('cluster', 'ssh-config', text, ...flags)
  const settingsOf = async (host: string) =>
    (await promisify(execFile)('ssh', ['-F', join(laptop, '.ssh/config'), '-G', host])).stdout.split('\n')

  test('a class is added in one revision, even if two names yield one uid, or else not at all', async () => {
    await deploy('class')
    const byUid = Map.groupBy(
      Array.from({ length: 1000 }, (_, at) => `s${at}`),
      defaultUid,
    )
    const names = ['emmy', ...([...byUid.values()].find(({ length }) => length === 2) ?? [])]
    const list = names.map((name) => `${name},${sshKeyOf(name)}\n`).join('')
    const add = (text: string, ...flags: readonly string[]) =>
      muster('cluster', 'user', 'add', 'class', '--file', cli.file('class.csv', text), ...flags)
    expect((await add(`${list}lise,\nroot,${sshKeyOf('root')}`)).stderr).toMatch(/csv:4: .*\n.*csv:5: /)
    expect(await add(`${list}alice,${sshKeyOf('mallory')}`, '--yes')).toMatchObject({
      code: 64,
      stderr: expect.stringContaining('who is an admin'),
    })
    const { revision, invitations } = JSON.parse((await add(list, '--json')).stdout)
    expect([revision, Object.keys(invitations).length]).toEqual([2, 3])
    invitation = invitations.emmy
    expect(await add(`emmy,${sshKeyOf('mallory')}`, '--replace-keys')).toMatchObject({ code: 64 })
    expect((await muster('cluster', 'user', 'list', 'class', '--invitations')).stdout).toContain(invitation)
  })

  test('one sets up ssh without an account, and takes over no other name', async () => {
    laptop = join(cli.folder, 'emmy')
    mkdirSync(join(laptop, '.ssh'), { recursive: true })
    const files = {
      'id_ed25519.pub': sshKeyOf('other'),
      'course.pub': sshKeyOf('emmy'),
      known_hosts: `visited ${sshKeyOf('visited')}\n`,
      more: 'Host lx*\n  User noether\n',
      config: `Include ${laptop}/.ssh/more\nHost *\n  ForwardAgent yes\n  ControlPath /tmp/%C\n`,
    }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(laptop, '.ssh', name), text)
    for (const name of ['lxplus', 'visited', 'com', 'localhost'])
      expect(await accept(invitation.replace('=class', `=${name}`)), name).toMatchObject({ code: 64 })
    expect(await muster('cluster', 'ssh-config', invitation)).toMatchObject({ code: 64 })
    expect((await accept(invitation, '--print')).stdout).toContain('ForwardAgent no')
    const quoted = `> For emmy:\n${invitation.replaceAll(/.{1,70}/g, '> $&\n')}`
    for (const text of [invitation, quoted]) expect(await accept(text)).toMatchObject({ code: 0 })
    expect(await settingsOf('class')).toEqual(
      expect.arrayContaining([
        'hostname 192.0.2.1',
        'user emmy',
        'forwardagent no',
        `identityfile ${laptop}/.ssh/course`,
      ]),
    )
    expect(await settingsOf('worker-north-1.class')).toContain('user emmy')
    expect(await settingsOf('worker-1.example.class')).not.toContain('user emmy')
  })

  test('an outdated one leads to a request for the next, which replaces it only with a yes', async () => {
    await accept(invitation.replace('192.0.2.1,port=22', '127.0.0.1,port=1'))
    for (const command of ['status', 'jobs'])
      expect(await asEmmy(command)).toMatchObject({ code: 69, stderr: expect.stringContaining('new invitation') })
    await muster('down', 'class', '--yes')
    await muster('up', join(cli.folder, 'class.yaml'), '--yes', '--no-ssh', '--rotate-secrets')
    const next = JSON.parse((await muster('cluster', 'user', 'add', 'class', 'emmy', '--json')).stdout).invitations.emmy
    expect([(await accept(next)).code, (await accept(next, '--yes')).code]).toEqual([64, 0])
  })
})

describe('muster status', () => {
  beforeAll(() => deploy('seen').then(() => undefined))

  test('needs a name among several clusters, and gives the ssh command that this computer has set up', async () => {
    await deploy('other')
    expect(await muster('status')).toMatchObject({ code: 64, stderr: expect.stringContaining('several clusters') })
    await muster('cluster', 'ssh-config', 'seen', '--remove')
    expect((await muster('status', 'seen')).stdout).toMatch(
      /^connect +ssh alice@\S+ .*muster cluster ssh-config seen$/m,
    )
    await muster('cluster', 'ssh-config', 'seen', '--host', 'near')
    expect((await muster('status', 'seen')).stdout).toMatch(/^connect +ssh near$/m)
    await muster('cluster', 'ssh-config', 'seen', '--host', 'near', '--remove')
  })

  test('shows the gateway, and counts its cost', async () => {
    const [cloud] = (await api.clouds.list()).items
    const gateway = {
      id: 'gw0123456789',
      address: '192.0.2.9',
      hasCoordinator: true,
      hourlyCost: { amount: 0.5, currency: 'CHF' },
    }
    await api.clouds.change(cloud?.id ?? '', { gateway })
    const { stdout } = await muster('status', 'seen')
    expect(stdout).toMatch(/^gateway +gw0123456789 in north, 192\.0\.2\.9, online/m)
    expect(stdout).toMatch(/^cost now .*0\.50 CHF.*At most .*0\.50 CHF/m)
  })

  test('tells a rejected token from a coordinator that is down', async () => {
    const env = { MUSTER_TOKEN: token, HOME: home }
    const rejected = await cli.run(['status', 'seen'], {
      env: { ...env, MUSTER_TOKEN: `${token.slice(0, -8)}AAAAAAAA` },
    })
    expect(rejected).toMatchObject({ code: 77, stderr: expect.stringContaining('muster login') })
    const down = await cli.run(['status', 'seen', '--server', 'http://127.0.0.1:1'], { env })
    expect(down).toMatchObject({ code: 69, stderr: expect.not.stringContaining('muster login') })
  })
})

test.each([
  [['console', 'head-0'], 'does not name a machine of a cluster'],
  [['restart', 'named/head-0', 'other/head-0'], 'exactly one cluster'],
  [['stop', '--user', 'bob'], '--user needs --cloud'],
  [['delete', 'named/head-0', '--yes'], 'muster machine replace named/head-0'],
])('muster machine %j is refused', async (args, message) => {
  await deploy('named')
  expect(await muster('machine', ...args)).toMatchObject({ code: 64, stderr: expect.stringContaining(message) })
})

test("the overview never offers another person's login", async () => {
  await deploy('hers', 'emmy')
  const { id = '' } = (await api.clusters.list()).items.find(({ name }) => name === 'hers') ?? {}
  expect((await api.clusters.overview(id)).login?.command).toBe('ssh alice@192.0.2.1')
  expect(await muster('cluster', 'user', 'remove', 'hers', 'alice', '--yes')).toMatchObject({ code: 0 })
  expect((await api.clusters.overview(id)).login?.command).toBe('ssh USER@192.0.2.1')
})

test("ssh's refresh of its settings does not use up the day's warnings", async () => {
  const expiresAt = new Date(Date.now() + 3_600_000).toISOString()
  const file = definition('ending')
  writeFileSync(file, `endsAt: ${expiresAt}\n`, { flag: 'a' })
  await muster('up', file, '--yes', '--no-ssh')
  const signIns = { [coordinator.url]: { token, login: 'alice', expiresAt } }
  writeFileSync(cli.credentialsFile, JSON.stringify({ version: 1, signIns }), { mode: 0o600 })
  const run = (...args: readonly string[]) => cli.run(['cluster', ...args], { env: { HOME: home } })
  expect(await run('ssh-config', 'ending', '--refresh')).toMatchObject({ code: 0, stderr: '' })
  expect((await run('list')).stderr).toMatch(/warning.*ending/)
})

test('while the pages are open, a user who is removed elsewhere is removed from the backup too', async () => {
  await deploy('backed-up', 'emmy')
  using laptop = createCommandLine()
  const { folder } = laptop
  cpSync(join(cli.folder, 'config'), folder, { recursive: true })
  const setState = (state: string) => {
    const backup = JSON.stringify({ format: GATEWAY_FORMAT, files: { state } })
    writeFileSync(join(folder, 'ssh'), `#!/bin/sh\necho '${backup}'\n`, { mode: 0o755 })
  }
  const [clock, closed, id] = [createVirtualClock(), new AbortController(), 'gw0123456789']
  const streams = { input: process.stdin, output: process.stdout, errors: process.stderr }
  const deps = {
    environment: readEnvironment(
      { XDG_CONFIG_HOME: folder, PATH: `${folder}:/usr/bin` },
      { home: folder, hostname: 'here' },
    ),
    terminal: createTerminal(streams, { isJson: false, isQuiet: true }),
    ...{
      clock: { ...clock, now: Date.now },
      fetch,
      random: systemRandom,
      signal: closed.signal,
      server: coordinator.url,
    },
  }
  const addresses = { public: '192.0.2.1', private: '192.0.2.1' }
  await saveGatewayRecord(deps, {
    id,
    addresses,
    cloudName: 'north',
    hasCoordinator: true,
    hostKeys: [],
    server: deps.server,
    phase: 'ready',
  })
  const backedUp = async () => (await readBackup(gatewayDeps(deps), id))?.files['state']
  setState('with emmy')
  await refreshBackups(gatewayDeps(deps))
  const running = backUpChanges(deps, api, id)

  expect(await muster('cluster', 'user', 'remove', 'backed-up', 'emmy', '--yes')).toMatchObject({ code: 0 })
  setState('without emmy')
  await clock.advance(15_000)
  await until('the backup', async () => (await backedUp()) === 'without emmy' || undefined)
  setState('just before Ctrl-C')
  closed.abort()
  await running
  expect(await backedUp()).toBe('just before Ctrl-C')
  expect(await formatRestoreWarning(gatewayDeps(deps), id)).toMatch(/from \d+ \w+ \d+ .*muster cluster user list/)
})
