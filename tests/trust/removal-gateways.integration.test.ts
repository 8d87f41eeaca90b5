// @module-tag ssh

import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { CliDeps } from '@muster/cli/deps.ts'
import { loadCarryOver, saveCarryOver } from '@muster/cli/files/carry-over.ts'
import { readRevokedSshKeys, readStoredRecords, updateStoredRecords } from '@muster/cli/files/key-file.ts'
import { gatewayInstanceTags } from '@muster/clouds/cloud/gateway-names.ts'
import { GATEWAY_PORTS } from '@muster/clouds/cloud/infrastructure.ts'
import { decodeSettings } from '@muster/clouds/drivers/driver.ts'
import { createOpenstackCloud } from '@muster/clouds/drivers/openstack/openstack-cloud.ts'
import { credentialsFrom } from '@muster/clouds/drivers/openstack/openstack-credentials.ts'
import { OPENSTACK_FIELDS } from '@muster/clouds/drivers/openstack/openstack-settings.ts'
import { createCloudHttp } from '@muster/clouds/http/cloud-http.ts'
import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { fetchHistory } from '@muster/clusters/devices/keyring-history.ts'
import {
  type GatewayRecord,
  gatewaysFolder,
  readGatewayRecord,
  saveGatewayRecord,
} from '@muster/gateway/access/gateway-records.ts'
import type { Computer } from '@muster/gateway/deps.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { keysFingerprint } from '@muster/protocol/orders/keys-fingerprint.ts'
import { generateParty, openParty } from '@muster/protocol/orders/party.ts'
import { withRevokedSshKeys } from '@muster/protocol/orders/ssh-keys.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { MAX_CLIENTS } from '@muster/protocol/wire/accounts/keyring.ts'
import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { afterAll, assert, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createCommandLine } from '../cli/harness/command-line.ts'
import { startFakeAgent } from '../cli/harness/fake-cloud-agent.ts'
import type { HereOptions } from '../cli/harness/in-process-cli.ts'
import { type CoordinatorHere, startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { sshKeyOf } from '../cli/harness/ssh-keys.ts'
import { newOrder } from '../clouds/drivers/instance-steps.ts'
import { OPENSTACK_FLAVOR, OPENSTACK_IMAGE } from '../clouds/fakes/openstack-compute.ts'
import { openstackUserVariables, startOpenstackServer } from '../clouds/fakes/openstack-server.ts'
import { signUp } from '../running/account.ts'
import { openClientOf } from '../running/own.ts'

/* What the device commands refuse, and what they request of a gateway. */

const GATEWAY = 'gw0123456789'
const SETTINGS = { identity: 'site', overrides: {}, sshFrom: [], isOpen: false, mayCopyCredential: true }
/** The pause between a recovery's checks of the agents. */
const AGENT_POLL_MS = 2000
/**
 * Stands for a gateway that logs its requests. It responds with the file `ssh.METHOD`, without which `replaceKeys` fails.
 * With `ssh.broken` every request fails, and with `ssh.denied` the login.
 */
const FAKE_SSH = `#!/bin/sh
[ ! -e "$0.denied" ] || { echo 'Permission denied (publickey).' >&2; exit 255; }
for command; do :; done
case $command in
  'echo; cat') echo; exec cat ;;
  *'gateway serve') while read -r method request; do
    echo "$method $request" >>"$0.log"
    [ ! -e "$0.broken" ] || exit 1
    [ ! -e "$0.$method" ] || { cat "$0.$method"; continue; }
    [ "$method" != replaceKeys ] || exit 1
    echo '{}'
  done ;;
esac
`

const stack = new AsyncDisposableStack()
let coordinator: CoordinatorHere
beforeAll(async () => {
  coordinator = stack.adopt(await startCoordinatorHere(), (started) => started.stop())
})
afterAll(() => stack.disposeAsync())

let owners = 0

async function createOwner(login: string) {
  owners += 1
  const { api, password } = await signUp(coordinator.url, `${login}-${owners}`)
  /** A computer with an ssh key of this name. */
  async function createComputer(name: string) {
    const cli = stack.use(createCommandLine(coordinator.url))
    mkdirSync(join(cli.folder, '.ssh'))
    cli.file('.ssh/id.pub', sshKeyOf(name))
    writeFileSync(join(cli.folder, 'ssh'), FAKE_SSH, { mode: 0o755 })
    const log = cli.file('ssh.log', '')
    const { token } = await api.accounts.createToken({ name, scopes: [...ALL_SCOPES], expiresInDays: 1 })
    const env = { MUSTER_TOKEN: token, PATH: `${cli.folder}:/usr/bin:/bin` }
    const run = (args: string | readonly string[], options?: HereOptions) =>
      cli.run(['device', ...(typeof args === 'string' ? args.split(' ') : args)], { ...options, env })
    const json = async (args: string) => JSON.parse((await run(args.replace(/^\S+/, '$& --json'))).stdout)
    const deps = { environment: { configFolder: join(cli.folder, 'config/muster') } } as CliDeps & Computer
    return {
      api: api.withToken(new Secret(token)),
      cli,
      env,
      deps,
      run,
      json,
      key: async () => (await json('list')).clients.find(({ isThis }: { isThis: boolean }) => isThis).signing,
      requests: (method: string) =>
        readFileSync(log, 'utf8')
          .split('\n')
          .filter((line) => line.startsWith(method)),
      addGateway: (id = GATEWAY, more: Partial<GatewayRecord> = {}) =>
        saveGatewayRecord(deps, {
          ...{ id, cloudName: 'site', phase: 'ready', hasCoordinator: false, hostKeys: [] },
          ...{ server: coordinator.url, addresses: { public: '192.0.2.1', private: '192.0.2.1' } },
          ...more,
        }),
    }
  }
  const laptop = await createComputer('laptop')
  await laptop.run('link')
  async function link(name: string) {
    const other = await createComputer(name)
    await laptop.run(`link ${(await other.json('link')).link} --yes`)
    // A device lists its ssh keys with its first command that could sign.
    await other.run('remove nobody')
    return { ...other, signing: await other.key() }
  }
  return { api, password, laptop, createComputer, link }
}

/** Adds a cloud, with an agent that reports only when the test says so. */
async function enrollAgent(api: ApiClient, name = 'site') {
  const { token } = await api.clouds.create({ name })
  const { sealing } = (await openParty(await generateParty(systemRandom))).keys
  const keys = { peer: createIdentity(systemRandom.bytes(32)).peer, sealing }
  const enrolled = await api.withToken(new Secret(token)).clouds.enroll(keys)
  const reportOwnerKeys = (ownerKeys: string) =>
    api.withToken(new Secret(enrolled.token)).clouds.exchange({
      report: { driver: 'played', program: 'played 1', addresses: [], machines: 0, problems: [], ownerKeys },
      ...{ clusters: [], events: [], received: [], waitMs: 0 },
    })
  return { keys, reportOwnerKeys }
}

test('a gateway keeps only the keys of the devices that stay, and the removal is open until it has new keys', async () => {
  const { laptop, link } = await createOwner('ada')
  const [stolen, desktop] = [await link('stolen'), await link('desktop')]
  await laptop.addGateway()
  for (const args of [`remove --yes -- ${stolen.signing}`, 'remove --yes'])
    expect(await laptop.json(args)).toMatchObject({ isFinished: false, failures: [expect.stringContaining('site')] })
  const isKept = (line: string) => ['desktop', 'stolen'].map((name) => line.includes(keyFingerprint(sshKeyOf(name))))
  expect(laptop.requests('lockOut').map(isKept)).toEqual([
    [true, false],
    [true, false],
  ])
  // Naming another device does not merely resume that removal.
  expect(await laptop.run(`remove --yes -- ${desktop.signing}`)).toMatchObject({ code: 1 })
  expect(await laptop.json('list')).toMatchObject({ clients: [{ isThis: true }], removal: { isFinished: false } })
})

test('a gateway that may still let the thief in gets no new keys', async () => {
  const { laptop, link } = await createOwner('adele')
  const { signing } = await link('stolen')
  await laptop.addGateway()
  laptop.cli.file('ssh.broken', '')
  expect(await laptop.json(`remove --yes -- ${signing}`)).toMatchObject({ isFinished: false })
  expect([laptop.requests('lockOut').length, laptop.requests('replaceKeys')]).toEqual([1, []])
})

test("a removal signs a cluster for its agent's new keys, and discards what the thief could read", async () => {
  const { api, password, laptop, link } = await createOwner('agnes')
  const { cloud, token } = await api.clouds.create({ name: 'site' })
  stack.use(await startFakeAgent(coordinator.url, token))
  const services = '[{ name: head, type: fixed, stateful: false }]'
  const text = `{ apiVersion: muster/v1, kind: Cluster, metadata: { name: lab }, services: ${services}, clouds: [{ agent: site }] }`
  await laptop.cli.run(['up', laptop.cli.file('lab.yaml', text), '--yes'], { env: laptop.env })
  const { signing } = await link('stolen')
  await api.accounts.confirm({ password })
  const successor = stack.use(await startFakeAgent(coordinator.url, (await api.clouds.renewToken(cloud.id)).token))
  const { peer, sealing } = await api.clouds.get(cloud.id)
  await laptop.addGateway(GATEWAY, { settings: SETTINGS })
  const enrollment = { coordinatorUrl: coordinator.url, cloudId: cloud.id, peer }
  const status = { hasCoordinator: false, isRunning: true, enrollment }
  laptop.cli.file('ssh.replaceKeys', `${JSON.stringify({ status, successions: '' })}\n`)
  laptop.cli.file('ssh.connect', `${JSON.stringify({ peer, sealing })}\n`)
  await saveCarryOver(laptop.deps, 'gateways', 'gone', { since: { account: 'acc', epoch: 0 }, kept: { key: 'known' } })

  const { stdout } = await laptop.run(`remove --yes -- ${signing}`)
  expect(stdout).toContain('site may have a copy of your own cloud credential')
  await expect.poll(() => successor.bundles).toMatchObject([{ replacesHostKeys: true }])
  expect((await loadCarryOver(laptop.deps)).gateways['gone']).not.toHaveProperty('kept')
})

test('after a finished removal, another device of the same name can be removed', async () => {
  const { laptop, link } = await createOwner('abby')
  const [first, second] = [await link('first'), await link('second')]
  await laptop.run(`remove --yes -- ${first.signing}`)
  const [{ name }] = (await laptop.json('list')).clients
  expect((await laptop.run(['remove', '--yes', name])).stderr).toContain('Multiple devices')
  expect(await laptop.run(['remove', '--yes', '--', second.signing])).toMatchObject({ code: 0 })
  expect((await laptop.json('list')).clients).toMatchObject([{ isThis: true }])
  // Only the latest removal can be repeated, and that changes nothing on a gateway.
  await laptop.addGateway()
  expect(await laptop.run(['remove', '--', second.signing])).toMatchObject({ code: 0 })
  expect([laptop.requests('lockOut'), laptop.requests('replaceKeys')]).toEqual([[], []])
  expect((await laptop.run(['remove', 'nobody'])).stderr).toContain('No browser or CLI is named')
})

test('the key of a device from an earlier removal does not stand for the latest one', async () => {
  const { api, laptop, link } = await createOwner('alma')
  const phone = await openClientOf(api, 'phone')
  await laptop.run(`link #client=${phone.link()} --yes`)
  const keys = [phone.party.keys.signing, (await link('desktop')).signing]
  for (const key of keys) expect(await laptop.run(`remove --yes -- ${key}`)).toMatchObject({ code: 0 })
  expect((await laptop.run(`remove --yes -- ${keys[0]}`)).stderr).toContain('No browser or CLI is named')
})

test.each([true, false])('a cloud credential that was not replaced is named (exposed: %s)', async (isExposed) => {
  const { api, laptop, link } = await createOwner(`anna-${isExposed}`)
  const { keys } = await enrollAgent(api)
  const { signing } = await link('stolen')
  await laptop.addGateway()
  const enrollment = { coordinatorUrl: coordinator.url, cloudId: '', peer: keys.peer }
  const status = { hasCoordinator: false, isRunning: true, isCredentialExpiring: isExposed, enrollment }
  laptop.cli.file('ssh.replaceKeys', `${JSON.stringify({ status, successions: '' })}\n`)
  laptop.cli.file('ssh.connect', `${JSON.stringify(keys)}\n`)
  const { failures, open } = await laptop.json(`remove --yes -- ${signing}`)
  expect(failures).toEqual([])
  expect(open.join().includes('site still has a cloud credential')).toBe(isExposed)
})

test('after a reset, a recovery waits for the agent, removes the lost devices, and names the paired machines', async () => {
  const { api, password, laptop, createComputer } = await createOwner('aria')
  // This lists the laptop's ssh key.
  await laptop.run('remove nobody')
  const { reportOwnerKeys } = await enrollAgent(api)
  const ownerId = (await api.accounts.session()).account.id
  await coordinator.store.write((tx) =>
    tx.machines.insert({
      ...{ id: `mch_${`${owners}`.padStart(26, '0')}`, ownerId, name: 'bench', publicKey: ownerId, tokenHash: ownerId },
      ...{ revision: 1, pairedAt: 0, lastSeenAt: 0, keys: null, pinRequest: null, runs: null },
      status: { state: 'configured', hostname: 'bench', addresses: [], agentVersion: '0.1.0' },
    }),
  )
  const replacement = await createComputer('replacement')
  let polls = 0
  const clock: Clock = {
    ...systemClock,
    async sleep(ms, signal) {
      if (ms !== AGENT_POLL_MS) return await systemClock.sleep(ms, signal)
      polls += 1
      const { clients = [] } = (await fetchHistory(replacement.api, {})).at(-1)?.value ?? {}
      await reportOwnerKeys(keysFingerprint(polls === 1 ? [] : clients))
    },
  }
  const ended = await replacement.run('recover --yes --password-stdin', { stdin: password, clock })
  expect(ended.code, ended.stderr).toBe(0)
  expect(polls).toBe(2)
  expect(ended.stdout + ended.stderr).toContain('muster-cloud-agent trust ')
  expect(ended.stdout).toMatch(/Removed ".*paired machines still trust the lost devices, and not this one: bench/s)
  const { value: keyring } = (await fetchHistory(replacement.api, {})).at(-1) ?? {}
  expect(keyring).toMatchObject({ revokedSshKeys: [keyFingerprint(sshKeyOf('laptop'))], removal: { isFinished: true } })
})

test('a recovery that is repeated removes no device that was linked in between', async () => {
  const { api, laptop, createComputer } = await createOwner('ava')
  const { key } = await laptop.json('export --new-key recovery')
  const lost = await laptop.key()
  const { cloud } = await api.clouds.create({ name: 'site' })
  await api.clouds.change(cloud.id, { gateway: { id: GATEWAY, address: '192.0.2.1', hasCoordinator: false } })
  const replacement = await createComputer('replacement')
  const recover = () => replacement.run('recover --yes --keep all --recovery-key -', { stdin: key })
  const [first, second] = [await recover(), await recover()]
  for (const { stdout } of [first, second]) expect(stdout).toContain('the removal is not finished')
  const keys: string[] = [lost, await replacement.key()]
  expect(keys.map((one) => first.stderr.includes(`(${one.slice(0, 8)}, linked on`))).toEqual([true, false])
  const phone = await openClientOf(replacement.api, 'phone')
  await replacement.run(`link #client=${phone.link()} --yes`)
  expect((await recover()).stdout).toContain('the removal is not finished')
  expect((await replacement.json('list')).clients).toMatchObject([
    { name: 'recovery' },
    { isThis: true },
    { name: 'phone' },
  ])
})

test('a removal is not finished while a gateway that another computer manages has the old keys', async () => {
  const { api, laptop, link } = await createOwner('bea')
  const { cloud } = await api.clouds.create({ name: 'site' })
  await api.clouds.change(cloud.id, { gateway: { id: GATEWAY, address: '192.0.2.1', hasCoordinator: false } })
  const failure = expect.stringContaining('may still be root on the gateway of site')
  expect(await laptop.json(`remove --yes -- ${(await link('stolen')).signing}`)).toMatchObject({
    isFinished: false,
    failures: [failure],
  })
  await laptop.addGateway('gw00000000aa')
  expect((await laptop.json('remove --yes')).failures).toContainEqual(failure)
})

test('no device is removed, and no list of devices is replaced, without a yes and a name that fits only one', async () => {
  const { password, laptop, createComputer, link } = await createOwner('cleo')
  const { signing } = await link('desktop')
  const { clients } = await laptop.json('list')
  expect((await laptop.run(`remove -- ${signing}`, { responses: ['n'] })).stderr).toMatch(
    /as if it was stolen.*Remove ".*Nothing was changed/s,
  )
  expect((await laptop.run('remove --yes')).stderr).toContain('Name the device to remove')
  expect(await laptop.run(`remove -- ${signing}`)).toMatchObject({ code: 64 })
  expect((await laptop.run(['remove', '--yes', ''])).stderr).toContain('No browser or CLI is named ""')
  expect((await laptop.run(['remove', '--yes', clients[1].name])).stderr).toContain('Multiple devices')
  const stranger = await createComputer('stranger')
  const history = await fetchHistory(laptop.api, {})
  // The gateway that she names is taken over first, which fails here.
  await stranger.run('recover --cloud nowhere --yes --password-stdin', { stdin: password })
  expect(await stranger.run('recover --password-stdin', { stdin: password })).toMatchObject({ code: 64 })
  expect(await fetchHistory(laptop.api, {})).toEqual(history)
  expect((await laptop.run('recover --cloud nowhere')).stderr).toContain('No cloud credentials')
  expect((await stranger.run('recover', { responses: ['n'] })).stderr).toMatch(/Replace the list.*Nothing was changed/s)
  expect((await laptop.json('list')).clients).toEqual(clients)
})

test("a linking file overwrites no file and no other gateway's record, and its key ends with its use", async () => {
  const { laptop, createComputer } = await createOwner('dana')
  await laptop.addGateway(GATEWAY, { settings: { ...SETTINGS, credentials: '/home/dana/clouds.yaml' } })
  const existing = laptop.cli.file('existing', 'mine')
  await laptop.run(`export ${existing}`)
  expect([readFileSync(existing, 'utf8'), (await laptop.json('list')).clients.length]).toEqual(['mine', 1])

  const file = join(laptop.cli.folder, 'desktop.muster')
  await laptop.run(`export ${file}`)
  expect(readFileSync(file, 'utf8')).not.toContain('clouds.yaml')
  const [, { signing: fileKey }] = (await laptop.json('list')).clients
  expect(laptop.requests('authorize').at(-1)).toContain(`"client":"${fileKey}"`)
  const [busy, desktop] = [await createComputer('busy'), await createComputer('desktop')]
  await busy.addGateway('gw00000000aa')
  expect((await busy.run(`import ${file}`)).stderr).toContain('already has another gateway in site')
  expect(await desktop.run(`import ${file}`)).toMatchObject({ code: 0 })
  expect(desktop.requests('authorize').map((line) => line.includes(fileKey))).toEqual([true, false])
  expect(await readGatewayRecord(desktop.deps, GATEWAY)).toMatchObject({ cloudName: 'site' })
  expect(existsSync(join(gatewaysFolder(desktop.deps), 'imported-key'))).toBe(false)
})

test('a computer that is linked again gets a new key for gateways if its own was revoked', async () => {
  const { api, laptop, createComputer } = await createOwner('dora')
  await laptop.addGateway()
  const [desktop, browser] = [await createComputer('desktop'), await openClientOf(api, 'browser')]
  await laptop.run(`link #client=${browser.link()} --yes`)
  const file = join(laptop.cli.folder, 'desktop.muster')
  await laptop.run(`export ${file}`)
  const importedKey = async (): Promise<string> => {
    expect(await desktop.run(`import ${file}`)).toMatchObject({ code: 0 })
    return JSON.parse(desktop.requests('authorize').at(-1)?.replace('authorize', '') ?? '').added[0].key
  }
  const first = await importedKey()
  await browser.synchronize()
  await browser.amend((keyring) => withRevokedSshKeys(keyring, [keyFingerprint(first)]))
  expect(await importedKey()).not.toBe(first)
})

test("a linking file signs in through the coordinator's gateway, and leaves nothing where that rejects its key", async () => {
  const { api, laptop, createComputer } = await createOwner('dot')
  await laptop.addGateway(GATEWAY, { hasCoordinator: true })
  const file = join(laptop.cli.folder, 'desktop.muster')
  await laptop.run(`export ${file}`)
  const [desktop, thief] = [await createComputer('desktop'), await createComputer('thief')]
  const { token } = await api.accounts.createToken({ name: 'issued', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  const accountId = (await api.accounts.session()).account.id
  const issued = { url: coordinator.url, pin: 'A'.repeat(43), accountId, login: 'dot', token }
  desktop.cli.file('ssh.bootstrap', `${JSON.stringify(issued)}\n`)
  const importAt = ({ cli, env }: typeof desktop) => cli.run(['device', 'import', file], { env: { PATH: env.PATH } })
  expect(await importAt(desktop)).toMatchObject({ code: 0 })
  expect(desktop.cli.credentials()?.text).toContain(token)

  thief.cli.file('ssh.denied', '')
  expect((await importAt(thief)).stderr).toContain('has been used already')
  expect([thief.cli.credentials(), await readGatewayRecord(thief.deps, GATEWAY)]).toEqual([undefined, undefined])
  expect(existsSync(join(gatewaysFolder(thief.deps), 'imported-key'))).toBe(false)
  expect((await laptop.json('list')).clients).toHaveLength(2)
})

test("a computer with the cloud's credentials replaces the one that the thief could read", async () => {
  const { api, laptop, link } = await createOwner('edda')
  const server = await startOpenstackServer()
  onTestFinished(() => server.close())
  const variables = openstackUserVariables(server)
  const http = createCloudHttp({ clock: systemClock })
  const cloud = createOpenstackCloud(credentialsFrom(variables, 'the test'), decodeSettings(OPENSTACK_FIELDS, {}), http)
  const order = newOrder({ flavor: OPENSTACK_FLAVOR, image: OPENSTACK_IMAGE })
  await cloud.create({ ...order, tags: gatewayInstanceTags(GATEWAY, 1) }, AbortSignal.any([]))
  Object.assign(laptop.env, variables)
  const { keys } = await enrollAgent(api, 'envvars')
  const { signing } = await link('stolen')
  await laptop.addGateway(GATEWAY, { cloudName: 'envvars' })
  const setup = {
    ...{ gateway: GATEWAY, programs: { 'muster-cloud-agent': '0'.repeat(64) }, ports: GATEWAY_PORTS, isOpen: false },
    ...{ addresses: { public: '192.0.2.1', private: '192.0.2.1' }, forwardsPorts: false },
    ...{ driver: 'openstack', driverSettings: {} },
  }
  const enrollment = { coordinatorUrl: coordinator.url, cloudId: '', peer: keys.peer }
  const status = { hasCoordinator: false, isRunning: true, isCredentialExpiring: true, enrollment, setup }
  const responses = { replaceKeys: { status, successions: '' }, connect: keys, install: { needsCredential: false } }
  for (const [method, response] of Object.entries(responses))
    laptop.cli.file(`ssh.${method}`, `${JSON.stringify(response)}\n`)
  const { stdout, stderr } = await laptop.run(`remove --yes -- ${signing}`)
  expect(laptop.requests('install'), stdout + stderr).toEqual([expect.stringContaining('"credential"')])
})

/** Ctrl-C as soon as a recovery waits for an agent. */
function interruptWhileWaiting(): HereOptions {
  const stop = new AbortController()
  const clock: Clock = {
    ...systemClock,
    sleep(ms, signal) {
      if (ms === AGENT_POLL_MS) stop.abort()
      return systemClock.sleep(ms, signal)
    },
  }
  return { clock, signal: stop.signal }
}

test('a device that is linked again after a reset does not count as lost', async () => {
  const { api, password, laptop, createComputer } = await createOwner('elke')
  const phone = await openClientOf(api, 'phone')
  const linkPhone = `link #client=${phone.link()} --yes`
  await laptop.run(linkPhone)
  const { reportOwnerKeys } = await enrollAgent(api)
  const replacement = await createComputer('replacement')
  await replacement.run('recover --yes --password-stdin', { stdin: password, ...interruptWhileWaiting() })
  await replacement.run(linkPhone)
  await reportOwnerKeys(keysFingerprint((await fetchHistory(api, {})).at(-1)?.value.clients ?? []))
  expect(await replacement.run('recover --yes --keep all')).toMatchObject({ code: 0 })
  expect((await replacement.json('list')).clients).toMatchObject([{ isThis: true }, { name: 'phone' }])
})

test.each([
  ['own', false],
  ['site', true],
])('after a reset, a recovery waits for the agent of %s, which is on no gateway', async (name, hasOwnCloud) => {
  const { api, password, createComputer } = await createOwner('elsa')
  await enrollAgent(api, name)
  const { cloud } = await api.clouds.create({ name: 'north' })
  const gateway = { id: GATEWAY, address: '192.0.2.1', hasCoordinator: false, ...(hasOwnCloud && { hasOwnCloud }) }
  await api.clouds.change(cloud.id, { gateway })
  const options = { stdin: password, ...interruptWhileWaiting() }
  const { stdout, stderr } = await (await createComputer('replacement')).run('recover --yes --password-stdin', options)
  expect(stdout + stderr).toContain(`Run this on the host of the agent of ${name}:`)
})

test('a gateway that fails gets no linking file made, and none used up', async () => {
  const { laptop, createComputer } = await createOwner('erna')
  await laptop.addGateway()
  const file = join(laptop.cli.folder, 'desktop.muster')
  await laptop.run(`export ${file}`)
  const desktop = await createComputer('desktop')
  for (const { cli } of [laptop, desktop]) cli.file('ssh.broken', '')
  await laptop.run(`export ${file}.second`)
  await desktop.run(`import ${file}`)
  const names = (await laptop.json('list')).clients.map(({ name }: { name: string }) => name)
  expect(names.filter((name: string) => name.includes('.muster'))).toEqual(['desktop.muster'])
})

test('a device of a deleted coordinator can be removed at the next one, and its name repeats that removal', async () => {
  const { laptop } = await createOwner('fay')
  const earlier = await createOwner('fay')
  const stolen = await earlier.link('stolen')
  await earlier.laptop.run('list')
  const [record] = Object.values(await readStoredRecords(earlier.laptop.deps))
  assert(record !== undefined)
  const clients = record.keyring.clients.map((one) => (one.signing === stolen.signing ? { ...one, name: 'old' } : one))
  await updateStoredRecords(laptop.deps, { 'pin:gone acc': { ...record, keyring: { ...record.keyring, clients } } })
  for (const _ of ['first', 'repeated']) {
    const { code, stderr } = await laptop.run('remove --yes old')
    expect(code, stderr).toBe(0)
  }
  expect(await readRevokedSshKeys(laptop.deps)).toEqual([keyFingerprint(sshKeyOf('stolen'))])
})

test('a linking file is not reported as used up because the list of devices is full', async () => {
  const { api, laptop, createComputer } = await createOwner('fern')
  const file = join(laptop.cli.folder, 'desktop.muster')
  await laptop.run(`export ${file}`)
  const browser = await openClientOf(api, 'browser')
  await laptop.run(`link #client=${browser.link()} --yes`)
  const others = Array.from({ length: MAX_CLIENTS - 3 }, (_, index) => {
    const key = hash('sha256', `${index}`, 'base64url')
    return { name: 'other', signing: key, sealing: browser.party.keys.sealing, addedAt: '2026-01-01T00:00:00Z' }
  })
  await browser.amend((keyring) => ({ ...keyring, clients: [...keyring.clients, ...others] }))
  expect((await (await createComputer('desktop')).run(`import ${file}`)).stderr).toContain('error[too-large]')
})
