// @module-tag ssh

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { saveSignIn } from '@muster/cli/auth/credentials.ts'
import type { CliDeps } from '@muster/cli/deps.ts'
import { listFormerDevices } from '@muster/cli/devices/former-devices.ts'
import { loadCarryOver, saveCarryOver } from '@muster/cli/files/carry-over.ts'
import { decodeClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import { openBundle } from '@muster/clusters/deploy/context-bundle.ts'
import { adoptClusters } from '@muster/clusters/devices/adopt-clusters.ts'
import { fetchHistory } from '@muster/clusters/devices/keyring-history.ts'
import { planRemoval, revokeAccess } from '@muster/clusters/devices/remove-device.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { assert, expect, onTestFinished, test } from 'vitest'
import { createCommandLine } from '../cli/harness/command-line.ts'
import { startFakeAgent } from '../cli/harness/fake-cloud-agent.ts'
import { type HereOptions, hurriedClock } from '../cli/harness/in-process-cli.ts'
import { startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { sshKeyOf } from '../cli/harness/ssh-keys.ts'
import { signUp } from '../running/account.ts'
import { openClientOf } from '../running/own.ts'

/* An owner links a second laptop with a file, and later removes it. Her coordinator is a team's. */

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
services: [{ name: head, type: fixed, stateful: false, context: head }]
clouds: [{ agent: north }]
users: []
secrets: [api-key]
`
const PIN = 'A'.repeat(43)
const CONTEXT = '[cernvm]\nenvironment=KEY={{cluster.secret.api-key}}\n'

async function start(definition = DEFINITION) {
  const stack = new AsyncDisposableStack()
  onTestFinished(() => stack.disposeAsync())
  const { url } = stack.adopt(await startCoordinatorHere(), (coordinator) => coordinator.stop())
  const { api, password } = await signUp(url, 'ada')
  await api.contexts.create({ name: 'head', description: '', note: '', format: 'plain', body: CONTEXT })
  const computer = async (...keys: readonly string[]) => {
    const cli = stack.use(createCommandLine(url))
    mkdirSync(join(cli.folder, '.ssh'))
    for (const key of keys) cli.file(`.ssh/${key}.pub`, sshKeyOf(key))
    const { token } = await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })
    const runWith = (options: HereOptions, ...args: readonly string[]) =>
      cli.run(args, { ...options, env: { MUSTER_TOKEN: token, ...options.env } })
    const run = (...args: readonly string[]) => runWith({}, ...args)
    const json = async (...args: readonly string[]) => {
      const ended = await run('--json', ...args)
      expect(ended.code, ended.stderr).toBe(0)
      return JSON.parse(ended.stdout)
    }
    const ownKey = async (): Promise<string> =>
      (await json('device', 'list')).clients.find(({ isThis }: { isThis: boolean }) => isThis).signing
    return { cli, run, runWith, json, ownKey }
  }
  const laptop = await computer('laptop')
  const agent = stack.use(await startFakeAgent(url, (await laptop.json('cloud', 'add', 'north')).token))
  laptop.cli.file('lab.yaml', definition)
  const up = ['up', '--yes', '--no-ssh', '--secret-file', `api-key=${laptop.cli.file('secret', 'chosen-by-her')}`]
  await laptop.json(...up)
  const keysOf = (name: string) => agent.state?.roster?.users.find((user) => user.name === name)?.keys
  return { api, password, computer, laptop, agent, up, keysOf }
}

type World = Awaited<ReturnType<typeof start>>

/** Links a computer that has these ssh keys, and gives the first to her user. */
async function link({ laptop, computer }: World, ...keys: readonly [string, ...string[]]) {
  const other = await computer(...keys)
  await laptop.json('device', 'link', (await other.json('device', 'link')).link, '--yes')
  await other.json('cluster', 'user', 'add', 'lab', 'ada', '--key', sshKeyOf(keys[0]), '--yes')
  return other
}

test('a removed laptop loses its keys, its token and the secrets, and whatever she does not recognize goes with it', async () => {
  const world = await start()
  const { api, laptop, agent, up, keysOf } = world
  await laptop.json('cluster', 'user', 'add', 'lab', 'emmy', '--key', sshKeyOf('emmy'))
  const thief = await link(world, 'stolen')
  await thief.json('cluster', 'user', 'add', 'lab', 'mallory', '--admin', '--key', sshKeyOf('mallory'))
  await thief.json('cluster', 'user', 'add', 'lab', 'ada', '--key', sshKeyOf('planted'), '--yes')
  await thief.json('device', 'export', '--new-key', 'backdoor')
  const remove = ['device', 'remove', '--yes', '--', await thief.ownKey()]
  const [seed, revision] = [agent.bundles.at(-1)?.seed, agent.bundles.length]

  const refused = await laptop.run(...remove)
  expect(refused.code).toBe(64)
  expect(refused.stderr).toMatch(/backdoor: key .* since .*emmy: user of lab.* since .*mallory: admin of lab.* since /s)
  expect(agent.bundles).toHaveLength(revision)

  const { open } = await laptop.json(...remove.toSpliced(2, 0, '--keep', 'emmy'))
  expect(open.join('\n')).toMatch(/Invite emmy again.*secrets that you set for lab \(api-key\).*latest change to lab/s)
  expect([keysOf('ada'), keysOf('emmy'), keysOf('mallory')]).toEqual([
    [sshKeyOf('laptop')],
    [sshKeyOf('emmy')],
    undefined,
  ])
  expect(agent.bundles.at(-1)).toMatchObject({ secrets: { 'api-key': 'chosen-by-her' }, replacesHostKeys: true })
  expect(agent.bundles.at(-1)?.seed).not.toBe(seed)
  expect(await laptop.json('device', 'list')).toMatchObject({
    clients: [{ isThis: true }],
    removal: { isFinished: true },
  })
  expect((await thief.run('whoami')).stderr).toContain('not-signed-in')
  await expect(api.accounts.session()).rejects.toMatchObject({ status: 401 })

  // Neither a command nor an old copy of her file brings the key back.
  for (const name of ['stolen', 'planted']) {
    const added = await laptop.run('cluster', 'user', 'add', 'lab', 'emmy', '--key', sshKeyOf(name), '--yes')
    expect(added.stderr).toContain('was revoked when a device was removed')
  }
  await laptop.json('down', '--yes')
  const users = `users: [{ name: ada, admin: true, keys: ["${sshKeyOf('laptop')}", "${sshKeyOf('stolen')}"] }]`
  laptop.cli.file('lab.yaml', DEFINITION.replace('users: []', users))
  expect((await laptop.run(...up)).stderr).toContain('its device was removed')
  expect(keysOf('ada')).toEqual([sshKeyOf('laptop')])
})

test('an ssh key that both laptops have is replaced', async () => {
  const world = await start()
  const { laptop, keysOf } = world
  const thief = await link(world, 'laptop')
  await laptop.json('device', 'remove', '--yes', '--', await thief.ownKey())
  const key = readFileSync(join(laptop.cli.folder, '.ssh/muster_ed25519.pub'), 'utf8').trim()
  expect(keysOf('ada')).toEqual([key])
  const file = readFileSync(join(laptop.cli.folder, 'lab.yaml'), 'utf8')
  expect([file.includes(key), file.includes(sshKeyOf('laptop'))]).toEqual([true, false])
  expect(await laptop.run('device', 'remove', '--yes', '--', await laptop.ownKey())).toMatchObject({ code: 64 })
})

test('a user whom she does not recognize is named before the removal, and leaves her file', async () => {
  const world = await start()
  const { laptop } = world
  const stolen = await (await link(world, 'stolen')).ownKey()
  await laptop.json('cluster', 'user', 'add', 'lab', 'mallory', '--key', sshKeyOf('mallory'))
  const readFile = () => readFileSync(join(laptop.cli.folder, 'lab.yaml'), 'utf8')
  expect(readFile()).toContain(sshKeyOf('mallory'))
  const { stderr } = await laptop.run('device', 'remove', '--yes', '--keep', 'none', '--', stolen)
  expect(stderr).toContain('These entries will go too: 1 (mallory)')
  expect(readFile()).not.toContain(sshKeyOf('mallory'))
})

test('a removal fails, and names the machine, while one has not applied its new secrets', async () => {
  const world = await start()
  const stolen = await (await link(world, 'stolen')).ownKey()
  world.agent.outcome = 'failed'
  expect(await world.laptop.run('device', 'remove', '--yes', '--', stolen)).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/not every machine has confirmed it.*head-0/s),
  })
})

/** A network on which one submission of a signed cluster fails. @param failing - its number, from 1 */
function failSubmission(failing: number): HereOptions {
  let submissions = 0
  return {
    async fetch(url, init) {
      if (init?.method !== 'PUT' || !String(url).endsWith('/signed')) return await fetch(url, init)
      submissions += 1
      return submissions === failing ? new Response(null, { status: 400 }) : await fetch(url, init)
    },
  }
}

test('a removal is not finished if a cluster cannot be signed when its secrets are replaced', async () => {
  const world = await start()
  const stolen = await (await link(world, 'stolen')).ownKey()
  const { stdout } = await world.laptop.runWith(failSubmission(2), 'device', 'remove', '--yes', '--', stolen)
  expect(stdout).toMatch(/the removal is not finished.*lab was not updated/s)
})

test('the review is repeated if a cluster cannot be signed when its users are removed', async () => {
  const world = await start()
  const { laptop, agent, keysOf } = world
  const thief = await link(world, 'stolen')
  await thief.json('cluster', 'user', 'add', 'lab', 'mallory', '--admin', '--key', sshKeyOf('mallory'))
  const remove = ['device', 'remove', '--yes', '--keep', 'none']
  const { stdout } = await laptop.runWith(failSubmission(1), ...remove, '--', await thief.ownKey())
  expect(stdout).toMatch(/the removal is not finished.*lab was not updated/s)
  const seed = agent.bundles.at(-1)?.seed
  expect(await laptop.run('device', 'remove', '--yes')).toMatchObject({ code: 64 })
  expect(await laptop.json(...remove)).toMatchObject({ isFinished: true })
  expect(keysOf('mallory')).toBeUndefined()
  expect(agent.bundles.at(-1)?.seed).not.toBe(seed)
  expect(await laptop.json('device', 'remove')).toMatchObject({ isFinished: true })
})

test('"down" keeps no host keys that a device has known which was removed in a browser', async () => {
  const { api, laptop, agent, up } = await start()
  const [browser, phone] = [await openClientOf(api, 'browser'), await openClientOf(api, 'phone')]
  for (const client of [browser, phone]) await laptop.json('device', 'link', `#client=${client.link()}`, '--yes')
  await browser.synchronize()
  const plan = await planRemoval(browser, browser.keyring().clients.slice(-1), {})
  await revokeAccess(browser, plan, { kept: new Set() }, { now: Date.now() })
  const { token } = await api.accounts.createToken({ name: 'new', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  for (const args of [['down', '--yes'], up])
    expect(await laptop.runWith({ env: { MUSTER_TOKEN: token } }, ...args)).toMatchObject({ code: 0 })
  expect(agent.bundles.at(-1)).toMatchObject({ replacesHostKeys: true })
})

test('the command finishes a removal that was left after its first step, and replaces the secrets once', async () => {
  const { api, laptop, agent } = await start()
  const [browser, phone] = [await openClientOf(api, 'browser'), await openClientOf(api, 'phone')]
  const namesake = await openClientOf(api, 'phone')
  await signUp(api.baseUrl, 'bob')
  await laptop.json('share', 'context', 'head', 'bob')
  for (const client of [browser, phone, namesake])
    await laptop.json('device', 'link', `#client=${client.link()}`, '--yes')
  await browser.synchronize()
  const plan = await planRemoval(
    browser,
    browser.keyring().clients.filter(({ signing }) => signing === phone.party.keys.signing),
    {},
  )
  await revokeAccess(browser, plan, { kept: new Set() }, { now: Date.now() })
  const { token } = await api.accounts.createToken({ name: 'new', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  const run = (...args: string[]) => laptop.cli.run(['device', ...args], { env: { MUSTER_TOKEN: token } })
  expect((await run('list')).stderr).toContain('not finished. To finish it, run: muster device remove\n')
  // Her other phone has the same name, and stays.
  const resumed = await run('remove', 'phone', '--yes', '--keep', 'all')
  expect(resumed).toMatchObject({ code: 0, stdout: expect.stringContaining('Check whom head is shared with') })
  for (const reference of [[], ['--', phone.party.keys.signing.slice(0, 8)]])
    expect(await run('remove', ...reference)).toMatchObject({ code: 0 })
  expect((await run('list')).stdout).toContain(namesake.party.keys.signing.slice(0, 8))
  expect(new Set(agent.bundles.map(({ seed }) => seed)).size).toBe(2)
  await expect(api.accounts.session()).rejects.toMatchObject({ status: 401 })
})

test('a linking file works once', async () => {
  const { laptop, computer } = await start()
  await laptop.json('down', '--yes')
  const [desktop, thief] = [await computer(), await computer()]
  const file = join(laptop.cli.folder, 'desktop.muster')
  await laptop.json('device', 'export', file)
  await desktop.json('device', 'import', file)
  expect((await laptop.json('device', 'list')).clients).toHaveLength(2)
  expect(await thief.run('device', 'import', file)).toMatchObject({
    stderr: expect.stringContaining('has been used already'),
  })
  // On the computer that has used it, the command can be repeated.
  await desktop.json('device', 'import', file)
  expect((await laptop.json('device', 'list')).clients).toHaveLength(2)
})

test('a computer that is linked in another way is told that its linking file has been used', async () => {
  const { laptop, computer } = await start()
  await laptop.json('down', '--yes')
  const [desktop, thief] = [await computer(), await computer()]
  const [stolen, other] = [join(laptop.cli.folder, 'stolen.muster'), join(laptop.cli.folder, 'other.muster')]
  for (const file of [stolen, other]) await laptop.json('device', 'export', file)
  await thief.json('device', 'import', stolen)
  expect(await desktop.run('device', 'import', other)).toMatchObject({
    code: 0,
    stderr: expect.not.stringContaining('used already'),
  })
  expect(await desktop.run('device', 'import', stolen)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('has been used already'),
  })
})

test('a computer that imports a linking file adds its ssh key to her user, and to no other', async () => {
  const { laptop, computer, keysOf } = await start()
  await laptop.json('cluster', 'user', 'add', 'lab', 'emmy', '--admin', '--key', sshKeyOf('emmy'))
  const file = join(laptop.cli.folder, 'desktop.muster')
  await laptop.json('device', 'export', file)
  const desktop = await computer('desktop')
  writeFileSync(join(desktop.cli.folder, 'ssh'), '#!/bin/sh\n', { mode: 0o755 })
  const ended = await desktop.runWith(
    { env: { PATH: `${desktop.cli.folder}:/usr/bin:/bin` } },
    'device',
    'import',
    file,
  )
  expect(ended.stdout, ended.stderr).toContain('Log in with "ssh lab"')
  await expect.poll(() => keysOf('ada')).toEqual(['laptop', 'desktop'].map(sshKeyOf))
  expect(keysOf('emmy')).toEqual([sshKeyOf('emmy')])
})

test('the recovery key links a new computer, which removes the lost one and gets its own login', async () => {
  const { laptop, computer, agent, keysOf } = await start()
  const replacement = await computer('replacement')
  const { key } = await laptop.json('device', 'export', '--new-key', 'recovery')
  const seed = agent.bundles.at(-1)?.seed
  const recover = ['device', 'recover', '--yes', '--recovery-key', replacement.cli.file('key', key)]
  expect(await replacement.run(...recover)).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('recovery: key'),
  })
  await replacement.json(...recover, '--keep', 'recovery')
  expect(keysOf('ada')).toEqual([sshKeyOf('replacement')])
  expect(agent.bundles.at(-1)).toMatchObject({ secrets: { 'api-key': 'chosen-by-her' } })
  expect(agent.bundles.at(-1)?.seed).not.toBe(seed)
  expect((await replacement.json('device', 'list')).clients).toMatchObject([{ name: 'recovery' }, { isThis: true }])
  expect((await replacement.run(...recover)).stderr).toContain('is linked already')
})

test("after a reset, an agent's key recovers a cluster's secrets, but only of what her former devices have signed", async () => {
  const { api, agent, password } = await start()
  const client = await openClientOf(api, 'new')
  const [keyring] = (await fetchHistory(api, {})).map(({ value }) => value).toReversed()
  assert(keyring !== undefined)
  await api.accounts.confirm({ password })
  await client.reset(api)
  const adopt = (trusted: Keyring, sealingKey: Secret) =>
    adoptClusters(client, { keyring: trusted, sealingKeys: [sealingKey] }, { now: Date.now() })

  expect(await adopt({ ...keyring, clients: [] }, agent.sealingKey)).toMatchObject([{ error: expect.anything() }])
  expect(await adopt(keyring, client.party.identity)).toMatchObject([{ error: { code: 'secrets-sealed' } }])
  expect((await adopt(keyring, agent.sealingKey)).map(({ name, error }) => [name, error])).toEqual([['lab', undefined]])
  const { bundle } = await api.clusters.signed((await api.clusters.list()).items[0]?.id ?? '')
  expect(await openBundle(client.party.identity, bundle ?? '')).toMatchObject({
    secrets: { 'api-key': 'chosen-by-her' },
  })
})

test('after "down" has deleted its coordinator, a computer can still be removed', async () => {
  const world = await start()
  const stolen = await (await link(world, 'stolen')).ownKey()
  const desktop = await (await link(world, 'desktop')).ownKey()
  await world.laptop.json('device', 'list')
  const keys = readFileSync(join(world.laptop.cli.folder, 'config/muster/keys.json'), 'utf8')
  const NAMES = ['laptop', 'stolen', 'desktop']
  /** What `down` leaves of a gateway's coordinator: its keyring, without a sign-in. */
  function takeDown() {
    const cli = createCommandLine()
    onTestFinished(() => cli[Symbol.dispose]())
    const configFolder = join(cli.folder, 'config/muster')
    mkdirSync(configFolder, { recursive: true })
    writeFileSync(join(configFolder, 'keys.json'), keys.replace(/"http[^ ]+ acc_/, `"pin:${PIN} acc_`), { mode: 0o600 })
    const users = [
      { name: 'emmy', keys: [sshKeyOf('emmy')] },
      { name: 'ada', admin: true, keys: NAMES.map(sshKeyOf) },
    ]
    const file = cli.file('lab.yaml', DEFINITION.replace('users: []', `users: ${JSON.stringify(users)}`))
    return {
      cli,
      deps: { environment: { configFolder } } as CliDeps,
      keysOf: (name: string) =>
        decodeClusterFile(readFileSync(file, 'utf8')).cluster?.users?.find((user) => user.name === name)?.keys,
      remove: (...flags: readonly string[]) => cli.run(['device', 'remove', ...flags, '--', stolen]),
    }
  }

  const down = takeDown()
  expect((await down.cli.run(['device', 'list'])).stdout).toContain('before "muster down"')
  // Neither the review of her desktop nor the confirmation can be skipped.
  for (const flags of [['--yes'], ['--keep', 'all']]) expect(await down.remove(...flags)).toMatchObject({ code: 64 })
  // A coordinator at which she is not signed in may still be running.
  expect((await down.remove('--keep', 'all', '--yes', '--server', world.api.baseUrl)).stderr).toContain('not signed in')
  expect(down.keysOf('ada')).toEqual(NAMES.map(sshKeyOf))
  await saveCarryOver(down.deps, 'gateways', 'gw', { since: { account: 'acc', epoch: 0 }, kept: { key: 'known' } })
  expect(await down.remove('--keep', 'all', '--yes')).toMatchObject({ code: 0 })
  expect(down.keysOf('ada')).toEqual(['laptop', 'desktop'].map(sshKeyOf))
  expect((await loadCarryOver(down.deps)).gateways['gw']).not.toHaveProperty('kept')
  const { stdout } = await down.cli.run(['device', 'list'])
  expect([stolen, desktop].map((key) => stdout.includes(key.slice(0, 8)))).toEqual([false, true])

  // A list is a former one only if it is a gateway's, and she is not signed in there.
  const configFolder = join(world.laptop.cli.folder, 'config/muster')
  expect(await listFormerDevices({ environment: { configFolder } } as CliDeps)).toEqual([])
  for (const [server, count] of [
    ['https://team.example', 1],
    [`https://192.0.2.1/pin/${PIN}`, 0],
  ] as const) {
    await saveSignIn(down.deps.environment.configFolder, server, { token: '', login: 'ada', expiresAt: '' })
    expect(await listFormerDevices(down.deps)).toHaveLength(count)
  }

  // This time she does not recognize the desktop, and has the stolen key herself.
  const sharing = takeDown()
  mkdirSync(join(sharing.cli.folder, '.ssh'))
  sharing.cli.file('.ssh/id.pub', sshKeyOf('stolen'))
  expect(await sharing.remove('--keep', 'none', '--yes')).toMatchObject({ code: 0 })
  const created = readFileSync(join(sharing.cli.folder, '.ssh/muster_ed25519.pub'), 'utf8').trim()
  expect([sharing.keysOf('ada'), sharing.keysOf('emmy')]).toEqual([[sshKeyOf('laptop'), created], [sshKeyOf('emmy')]])
})

test('a recovery sets up her login, and neither it nor a removal succeeds while that login fails', async () => {
  const { laptop, computer } = await start(DEFINITION.replace('type: fixed', 'type: fixed, access: public'))
  const { key } = await laptop.json('device', 'export', '--new-key', 'recovery')
  const { cli, runWith } = await computer('replacement')
  const ssh = join(cli.folder, 'ssh')
  writeFileSync(ssh, '#!/bin/sh\ncase "$*" in *" lab true") : >"$0.failed"; exit 255 ;; esac\n', { mode: 0o755 })
  let skippedMs = 0
  const clock: Clock = {
    ...hurriedClock,
    monotonic() {
      if (existsSync(`${ssh}.failed`)) skippedMs += 1e6
      return hurriedClock.monotonic() + skippedMs
    },
  }
  const recover = ['recover', '--yes', '--keep', 'all', '--recovery-key', cli.file('key', key)]
  for (const args of [recover, ['remove']]) {
    const ended = await runWith({ clock, env: { PATH: `${cli.folder}:/usr/bin:/bin` } }, 'device', ...args)
    expect(ended).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/lab could not be checked.*"ssh lab true" fails/),
    })
  }
})
