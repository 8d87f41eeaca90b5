// @module-tag ssh
// @module-tag slow

import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { signUp } from '../running/account.ts'
import { type CommandLine, createCommandLine } from './harness/command-line.ts'
import { type PlayedAgent, startFakeAgent } from './harness/fake-cloud-agent.ts'
import { type CoordinatorHere, startCoordinatorHere } from './harness/in-process-coordinator.ts'
import { sshKeyOf } from './harness/ssh-keys.ts'

const CONFIG = '#cloud-config\nruncmd: [touch /first]\n'

let coordinator: CoordinatorHere
let cli: CommandLine
let agent: PlayedAgent
let api: ApiClient
let token = ''

beforeEach(async () => {
  coordinator = await startCoordinatorHere()
  cli = createCommandLine(coordinator.url)
  api = (await signUp(coordinator.url, 'alice')).api
  token = (await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })).token
  agent = await startFakeAgent(coordinator.url, (await muster('cloud', 'add', 'north')).stdout.trim())
})
afterEach(async () => {
  await agent[Symbol.asyncDispose]()
  cli[Symbol.dispose]()
  await coordinator.stop()
})

const muster = (...args: readonly string[]) => cli.run(args, { env: { MUSTER_TOKEN: token } })
const tryUp = (...args: readonly string[]) => muster('up', '--yes', '--no-ssh', ...args)
const read = (name: string) => readFileSync(join(cli.folder, name), 'utf8')

async function succeed(running: ReturnType<typeof muster>): Promise<string> {
  const { code, stdout, stderr } = await running
  expect(code, stderr).toBe(0)
  return stderr + stdout
}

function define(head = '', rest = ''): void {
  cli.file(
    'lab.yaml',
    `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
services:
  - name: head
    type: fixed
    stateful: false
    ${head}
clouds: [{ agent: north }]
${rest}
`,
  )
}

function addLocalKey(): void {
  mkdirSync(join(cli.folder, '.ssh'), { recursive: true })
  cli.file('.ssh/id_ed25519.pub', sshKeyOf('alice'))
}

/** Changes the cluster as another device does: this computer's file and state stay as they are. */
async function elsewhere(change: () => Promise<unknown>): Promise<void> {
  const kept = ['lab.yaml', 'config/muster/clusters.json'].map((name) => [name, read(name)] as const)
  await change()
  for (const [name, text] of kept) cli.file(name, text)
}

describe('a context file', () => {
  test('is shown, deployed, updated, and kept by other changes, without being stored', async () => {
    define('context: ./head.yaml')
    cli.file('head.yaml', CONFIG)
    expect(await succeed(tryUp())).toContain('touch /first')
    expect(await succeed(tryUp())).toContain('lab already matches lab.yaml')
    cli.file('head.yaml', CONFIG.replace('first', 'second'))
    expect(await succeed(tryUp())).toContain('context updated in place')
    rmSync(join(cli.folder, 'head.yaml'))
    await succeed(muster('cluster', 'scale', 'lab', 'head=1', '--yes'))
    expect(agent.bundles.at(-1)?.contexts).toMatchObject([{ text: expect.stringContaining('/second') }])
    expect((await api.contexts.list()).items).toEqual([])

    await succeed(muster('down', '--yes'))
    expect(read('lab.saved/head-yaml.context')).toContain('/second')
    expect(await succeed(tryUp())).toContain('touch /second')
  })

  test('is refused with line and column if it is missing, malformed or outside the folder', async () => {
    using other = createCommandLine()
    const outside = other.file('outside', CONFIG)
    symlinkSync(outside, join(cli.folder, 'link'))
    cli.file('broken', '#cloud-config\nruncmd: [\n')
    cli.file('clouds.yaml', 'clouds: { site: { auth: { password: sesame } } }\n')
    const up = relative(cli.folder, outside)
    for (const path of ['./missing', './config', './broken', './clouds.yaml', './link', `./${up}`, up, outside]) {
      define(`context: ${path}`)
      const { code, stderr } = await tryUp()
      expect([code, stderr], path).toEqual([65, expect.stringContaining('lab.yaml:8:14: error')])
      expect(stderr).not.toContain('sesame')
    }
    expect((await api.clusters.list()).items).toEqual([])
  })

  test('is never read for a stored definition, not even after that was copied to a file', async () => {
    cli.file('private', CONFIG)
    await api.clusters.create({
      name: 'lab',
      services: [{ name: 'head', kind: 'singleton', context: './private' }],
      clouds: [{ name: 'north' }],
    })
    expect((await tryUp()).stderr).toContain('which a stored definition cannot read')
    await succeed(muster('cluster', 'new', '--from', 'alice/lab', '--out', cli.folder))
    expect((await tryUp()).stderr).toContain('which a stored definition cannot read')
    expect(agent.bundles).toEqual([])
  })
})

test('what a stolen token has stored is shown with its origin and its users, and --yes does not sign it', async () => {
  const users = [{ name: 'mallory', admin: true, keys: [sshKeyOf('mallory')] }]
  const home = { share: 'evil.example:/home' }
  await api.clusters.create({
    name: 'lab',
    services: [{ name: 'head', kind: 'singleton' }],
    clouds: [{ name: 'north' }],
    users,
    home,
  })
  const { code, stderr } = await tryUp()
  expect(code).toBe(77)
  expect(stderr).toMatch(
    /mallory \(admin\).*evil\.example.*comes from the coordinator.*none of your devices has signed/s,
  )
  expect(existsSync(join(cli.folder, 'lab.yaml'))).toBe(false)
  expect(agent.bundles).toEqual([])
})

test('the plan names added packages and mirrors, and what a replaced machine loses', async () => {
  define()
  await succeed(tryUp())
  define('packages: [bc]', 'packages: [gcc, jq]')
  const added = await succeed(tryUp())
  expect(added).toContain('(installs gcc, jq, bc)')
  expect(added).not.toContain('loses everything')
  define('packages: [bc]', 'mirrors: { conda: "https://example.org/conda" }')
  const mirrored = await succeed(tryUp())
  expect(mirrored).toContain('(changes the mirrors)')
  expect(mirrored).toContain('conda https://example.org/conda')
  define('flavor: { cpus: 4 }')
  expect(await succeed(tryUp())).toContain('head is replaced, and loses everything that was installed')
  define('packages: [--allow-unauthenticated]')
  expect(await tryUp()).toMatchObject({ code: 65 })
})

test('a secret stays out of the folder, and the next plan names it instead of generating another', async () => {
  using other = createCommandLine()
  define('context: ./keyed')
  cli.file('keyed', '[parameters]\napi-key = secret\n\n[cernvm]\nenvironment=KEY={{parameter.api-key}}\n')
  await succeed(tryUp('--secret-file', `api-key=${other.file('key', 'hunter2\n')}`))
  await succeed(tryUp())
  await succeed(muster('down', '--yes'))
  expect(read('lab.yaml')).not.toContain('hunter2')
  expect(await tryUp()).toMatchObject({ code: 65, stderr: expect.stringContaining('--secret-file api-key=FILE') })
})

describe('a file that is older than the cluster', () => {
  const addUser = (name: string) =>
    succeed(muster('cluster', 'user', 'add', 'lab', name, '--key', sshKeyOf(name), '--no-wait'))
  const users = () => succeed(muster('cluster', 'user', 'list', 'lab'))

  test('shows what it would undo, keeps the added users, and is brought up to date by down', async () => {
    define('', 'users: []')
    await succeed(tryUp())
    await elsewhere(async () => {
      define('packages: [jq]', 'users: []')
      await succeed(tryUp())
      await addUser('emmy')
    })
    expect(await succeed(muster('up', '--dry-run'))).toMatch(
      /lab\.yaml may be older.*Packages: jq → none.*Users: emmy/s,
    )
    await succeed(muster('down', '--yes'))
    expect(read('lab.saved/lab.yaml')).not.toContain('jq')
    expect(await addUser('lise')).toContain('lab is not running')
    expect(await succeed(tryUp())).toContain('Packages on head: jq')
    expect(await users()).toMatch(/emmy .* user .*lise .* user /s)
  })

  test('does not let a removed user back in with --yes', async () => {
    define('', 'users: []')
    await succeed(tryUp())
    await addUser('mallory')
    const old = read('lab.yaml')
    await succeed(muster('cluster', 'user', 'remove', 'lab', 'mallory', '--yes', '--no-wait'))
    cli.file('lab.yaml', old)
    expect(await tryUp()).toMatchObject({ code: 77, stderr: expect.stringContaining('removed from lab: mallory') })
  })

  test('does not hide from down that a context file was changed', async () => {
    define('context: ./head')
    cli.file('head', CONFIG)
    await succeed(tryUp())
    cli.file('head', CONFIG.replace('first', 'second'))
    await elsewhere(() => succeed(tryUp()))
    cli.file('head', CONFIG)
    await succeed(muster('down', '--yes'))
    expect(await succeed(tryUp())).toContain('touch /second')
    expect(read('head')).toBe(CONFIG)
  })

  test("removes nobody's access with --yes alone", async () => {
    define('', 'users: []')
    await succeed(tryUp())
    await addUser('emmy')
    define('', 'users: []')
    expect(await tryUp()).toMatchObject({ code: 77, stderr: expect.stringContaining('This removes the user emmy') })
    expect(await users()).toMatch(/emmy .* user /)
    await succeed(tryUp('--revoke-access'))
    expect(await users()).toMatch(/emmy .* removed/)
  })
})

test("in another project's folder, up and down leave the only running cluster alone", async () => {
  define()
  await succeed(tryUp())
  using other = createCommandLine()
  const there = (command: string) => cli.run([command, '--yes'], { env: { MUSTER_TOKEN: token, HOME: other.folder } })
  other.file('lab.yaml', read('lab.yaml'))
  for (const command of ['up', 'down']) expect((await there(command)).stderr).toContain('has its own lab.yaml')
  other.file('lab.yaml', read('lab.yaml').replace('name: lab', 'name: second'))
  expect((await there('down')).stderr).toContain('defines second, which is not running')
  await succeed(there('up'))
  expect(await succeed(there('down'))).toContain('Deleted the cluster second.')
  expect((await api.clusters.list()).items).toMatchObject([{ name: 'lab' }])
})

test('down and up bring back the same cluster from any folder, even after its file has moved or gone', async () => {
  define('packages: [jq]')
  const text = read('lab.yaml')
  await succeed(tryUp())
  using other = createCommandLine()
  const there = (...args: readonly string[]) =>
    succeed(cli.run([...args, '--yes'], { env: { MUSTER_TOKEN: token, HOME: other.folder } }))
  const removal = await there('down')
  expect(removal).toMatch(/will not bring back:.*by hand/s)
  expect(removal).toContain(`The definition of lab stays in ${join(cli.folder, 'lab.yaml')}.`)
  expect(removal).not.toContain('co-administrators')
  expect(await there('up', '--no-ssh')).toContain('Packages on head: jq')
  expect(existsSync(join(other.folder, 'lab.yaml'))).toBe(false)

  rmSync(join(cli.folder, 'lab.yaml'))
  const moved = other.file('moved.yaml', text)
  expect(await there('down')).toContain(`stays in ${moved}.`)
  rmSync(moved)
  expect(await succeed(tryUp('lab'))).toMatch(/Packages on head: jq.*the copy that/s)
  expect(read('lab.yaml')).toBe(text)

  await there('down')
  other.file('lab.yaml', text.replace('jq', 'bc'))
  expect(await there('up', '--no-ssh')).toContain('lab last ran from')
})

test('a misspelled cloud gets the names of the connected ones', async () => {
  expect((await tryUp('--cloud', 'nort')).stderr).toContain('Choose one with --cloud: north.')
})

test('the owner is written into the file, which protects her account while the cluster is down', async () => {
  define('', 'users: []')
  addLocalKey()
  await succeed(tryUp())
  expect(read('lab.yaml')).toMatch(/name: alice.*admin: true/s)
  expect(await succeed(tryUp())).toContain('lab already matches lab.yaml')
  await succeed(muster('down', '--yes'))
  const list = cli.file('class.csv', `alice@students.example.org,${sshKeyOf('mallory')}\n`)
  expect((await muster('cluster', 'user', 'add', 'lab', '--file', list, '--yes')).stderr).toContain('who is an admin')
})

test("down cancels the jobs without ssh, and passes this month's costs on to the next up", async () => {
  const money = [{ amount: 1.25, currency: 'EUR' }]
  const services = [{ service: 'head', seconds: 60, idleSeconds: 0, unpricedSeconds: 0, money }]
  const day = new Date().toISOString().slice(0, 10)
  agent.costs = [
    { day: '2020-01-31', services },
    { day, services },
  ]
  define()
  await succeed(tryUp())
  expect(await succeed(muster('down', '--yes'))).toContain('lab has cost about 1.25 EUR this month.')
  expect(agent.state?.cancelsJobs).toBe(true)
  await succeed(tryUp())
  define('packages: [jq]')
  await succeed(tryUp())
  await succeed(muster('down', '--yes'))
  expect(agent.state?.earlierCosts).toEqual([{ cloud: 'north', day, services }])
})

test('host keys survive down and up, unless a device has been removed or new secrets are requested', async () => {
  define('', 'users: []')
  addLocalKey()
  await succeed(tryUp())
  const invitation = async () => (await muster('cluster', 'user', 'list', 'lab', '--invitations')).stdout
  const down = ['down', '--yes']
  const up = ['up', '--yes', '--no-ssh']
  const addDevice = (name: string) => ['device', 'export', '--new-key', name]
  const removeDevice = (name: string) => ['device', 'remove', name, '--keep', 'all', '--yes']
  const survives = async (...commands: readonly (readonly string[])[]) => {
    const before = await invitation()
    for (const command of commands) await succeed(muster(...command))
    return (await invitation()) === before
  }
  expect(await survives(addDevice('one'), addDevice('two'), down, up, down, up)).toBe(true)
  expect(await survives(removeDevice('one'))).toBe(false)
  expect(agent.bundles.at(-1)?.replacesHostKeys).toBe(true)
  expect(await survives(down, up)).toBe(true)
  expect(await survives(down, removeDevice('two'), up)).toBe(false)
  expect(await survives(down, [...up, '--rotate-secrets'])).toBe(false)
})

test('adding a user names the monthly maximum, and how to set a budget', async () => {
  define('', 'users: []')
  await succeed(tryUp())
  expect(
    await succeed(muster('cluster', 'user', 'add', 'lab', 'emmy', '--key', sshKeyOf('emmy'), '--no-wait')),
  ).toMatch(/7\.30 EUR a month.*currency: EUR, per: month/s)
})
