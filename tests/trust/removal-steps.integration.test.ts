import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { ownMachinesOf, withOwnMachine } from '@muster/clusters/definition/own-machines.ts'
import { addAdministrator, removeAdministrator } from '@muster/clusters/deploy/administrators.ts'
import { openBundle } from '@muster/clusters/deploy/context-bundle.ts'
import { readCluster } from '@muster/clusters/deploy/read-cluster.ts'
import { endDeployment } from '@muster/clusters/deploy/revise-deployment.ts'
import { type ClusterChange, signCluster } from '@muster/clusters/deploy/sign-cluster.ts'
import { fetchHistory, followPins } from '@muster/clusters/devices/keyring-history.ts'
import { formatRemovalEffects } from '@muster/clusters/devices/open-steps.ts'
import {
  finishRemoval,
  planRemoval,
  type RemovalPlan,
  replaceSecrets,
  revokeAccess,
} from '@muster/clusters/devices/remove-device.ts'
import { linkWith, retireLinkingFile, syncCluster, syncClusters } from '@muster/clusters/devices/sync-clusters.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { createApiClient } from '@muster/protocol/api/client.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { keyringFingerprint, knowsClient } from '@muster/protocol/orders/keyring.ts'
import { decodeLink } from '@muster/protocol/orders/link.ts'
import { chainHeadOf } from '@muster/protocol/orders/signed-definition.ts'
import { withOwnSshKeys } from '@muster/protocol/orders/ssh-keys.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { afterAll, assert, beforeAll, expect, test } from 'vitest'
import { createCommandLine } from '../cli/harness/command-line.ts'
import { startFakeAgent } from '../cli/harness/fake-cloud-agent.ts'
import { hurriedClock } from '../cli/harness/in-process-cli.ts'
import { type CoordinatorHere, startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { sshKeyOf } from '../cli/harness/ssh-keys.ts'
import { signUp } from '../running/account.ts'
import { openClientOf } from '../running/own.ts'
import { until } from '../until.ts'

/* The steps of linking and removing a device that the CLI and the pages share. */

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
services: [{ name: head, type: fixed, stateful: false }]
clouds: [{ agent: north }, { agent: south }]
`

const stack = new AsyncDisposableStack()
let coordinator: CoordinatorHere
beforeAll(async () => {
  coordinator = stack.adopt(await startCoordinatorHere(), (started) => started.stop())
})
afterAll(() => stack.disposeAsync())

const signing = () => ({ now: Date.now() })
const keyOf = ({ party }: OwnerClient) => party.keys.signing
const namesIn = (client: OwnerClient) => client.keyring().clients.map(({ name }) => name)

async function link(trusted: OwnerClient, name: string): Promise<OwnerClient> {
  const client = await openClientOf(trusted.api, name)
  await trusted.synchronize()
  await linkWith(trusted, client, signing())
  return client
}

async function review(client: OwnerClient, stolen: OwnerClient): Promise<RemovalPlan> {
  await client.synchronize()
  const devices = client.keyring().clients.filter((one) => one.signing === keyOf(stolen))
  return await planRemoval(client, devices, {})
}

const revoke = (client: OwnerClient, plan: RemovalPlan) => revokeAccess(client, plan, { kept: new Set() }, signing())

function turnIntoFile(client: OwnerClient, file: OwnerClient) {
  return client.amend((keyring) => ({
    ...keyring,
    clients: keyring.clients.map((one) => (one.signing === keyOf(file) ? { ...one, kind: 'file' as const } : one)),
  }))
}

/** A cluster that runs in two clouds, and a browser that its owner's CLI has linked. */
async function deployCluster(login: string) {
  const { api } = await signUp(coordinator.url, login)
  const cli = stack.use(createCommandLine(coordinator.url))
  const { token } = await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  const muster = async (...args: readonly string[]) => {
    const { code, stdout, stderr } = await cli.run(args, { env: { MUSTER_TOKEN: token }, clock: hurriedClock })
    expect(code, stderr).toBe(0)
    return stdout.trim()
  }
  const agents = stack.use(new AsyncDisposableStack())
  for (const name of ['north', 'south'])
    agents.use(await startFakeAgent(coordinator.url, await muster('cloud', 'add', name)))
  await muster('up', cli.file('lab.yaml', DEFINITION), '--yes')
  const browser = await openClientOf(api, 'browser')
  await muster('device', 'link', `#client=${browser.link()}`, '--yes')
  await browser.synchronize()
  const [cluster] = (await api.clusters.list()).items
  assert(cluster !== undefined)
  const read = async () => {
    const { deployment, active } = await readCluster(browser, cluster, {})
    assert(deployment !== undefined && active !== undefined)
    const { seed } = await openBundle(browser.party.identity, deployment.bundle)
    return { ...deployment, seed, definition: active.definition }
  }
  const sign = async (change: ClusterChange, client = browser) =>
    await signCluster(client, await readCluster(client, cluster, {}), change, signing())
  return { muster, sign, browser, cluster, read, token, agents }
}

test("only her own devices stay without a question, and neither an unused file nor a thief's late device does", async () => {
  const laptop = await openClientOf((await signUp(coordinator.url, 'ada')).api)
  const [stolen, file] = [await link(laptop, 'stolen'), await link(laptop, 'file'), await link(laptop, 'phone')]
  await turnIntoFile(laptop, file)
  await link(stolen, 'backdoor')
  const plan = await review(laptop, stolen)
  expect(plan.suspects).toMatchObject([{ name: 'backdoor' }])
  await link(stolen, 'late')
  await revoke(laptop, plan)
  expect(namesIn(laptop)).toEqual(['laptop', 'phone'])
})

test("a thief can neither keep his sealing key in another device's entry, nor take his ssh key off the list", async () => {
  const laptop = await openClientOf((await signUp(coordinator.url, 'abby')).api)
  const [phone, stolen] = [await link(laptop, 'phone'), await link(laptop, 'stolen')]
  const fingerprint = `SHA256:${'A'.repeat(43)}`
  await stolen.amend((keyring) => withOwnSshKeys(keyring, stolen.party.signer, [fingerprint]))
  const { sealing } = stolen.party.keys
  await stolen.amend((keyring) => ({
    ...keyring,
    clients: keyring.clients.map(({ sshKeys: _, ...one }) => ({ ...one, sealing })),
  }))
  await revoke(laptop, await review(laptop, stolen))
  expect(laptop.keyring()).toMatchObject({
    clients: [laptop.party.keys, phone.party.keys],
    revokedSshKeys: [fingerprint],
  })
})

test('using a linking file unlinks that file, and nothing else', async () => {
  const laptop = await openClientOf((await signUp(coordinator.url, 'bea')).api)
  const [used, unused, phone] = [await link(laptop, 'used'), await link(laptop, 'unused'), await link(laptop, 'phone')]
  for (const file of [used, unused]) await turnIntoFile(laptop, file)
  for (const client of [used, phone]) await retireLinkingFile(laptop, keyOf(client), signing())
  expect(namesIn(laptop)).toEqual(['laptop', 'unused', 'phone'])
})

test('finishing one removal does not finish a later one', async () => {
  const laptop = await openClientOf((await signUp(coordinator.url, 'cleo')).api)
  const [phone, first, second] = [await link(laptop, 'phone'), await link(laptop, 'a'), await link(laptop, 'b')]
  await revoke(laptop, await review(laptop, first))
  await revoke(phone, await review(phone, second))
  await finishRemoval(laptop, {})
  expect(laptop.keyring().removal).toMatchObject({ names: ['b', 'a'], isFinished: false })
  await finishRemoval(laptop, {})
  expect(laptop.keyring().removal?.isFinished).toBe(true)
})

test('a browser cannot finish a removal whose review must be repeated', async () => {
  const browser = await openClientOf((await signUp(coordinator.url, 'cora')).api)
  const removal = { id: 'A'.repeat(22), names: ['stolen'], lastChanged: [], needsReview: true, isFinished: false }
  await browser.amend((keyring) => ({ ...keyring, removal }))
  await expect(finishRemoval(browser, {})).rejects.toThrow('may still have users')
})

test('a recovery follows the keyring only from a version that an agent has pinned, and not across a reset', async () => {
  const { api, password } = await signUp(coordinator.url, 'dana')
  const laptop = await openClientOf(api)
  await link(laptop, 'phone')
  await api.accounts.confirm({ password })
  await (await openClientOf(api, 'stranger')).reset(api)
  const pins = (await fetchHistory(api, {})).slice(0, 1).map(({ value }) => keyringFingerprint(value))
  expect((await followPins(api, pins, {}))?.clients).toEqual(laptop.keyring().clients)
  expect(await followPins(api, ['unknown'], {})).toBeUndefined()
})

test('a cluster gets new secrets once for each removal, and again for an agent with new keys', async () => {
  const { browser, read } = await deployCluster('emmy')
  const seeds = [(await read()).seed]
  const replace = async (...agents: Parameters<typeof replaceSecrets>[1]) => {
    expect(await replaceSecrets(browser, agents, signing())).toMatchObject([{ error: undefined }])
    seeds.push((await read()).seed)
  }
  for (const name of ['first', 'second']) {
    const stolen = await link(browser, name)
    const canOpen = async () => (await openBundle(stolen.party.identity, (await read()).bundle).catch(() => 0)) !== 0
    expect(await canOpen()).toBe(true)
    const plan = await review(browser, stolen)
    expect(formatRemovalEffects(plan, []).join()).toContain('other work may be interrupted')
    await revoke(browser, plan)
    await replace()
    expect(await canOpen()).toBe(false)
  }
  await replace()
  const [north, south] = (await read()).signed.agents
  assert(north !== undefined && south !== undefined)
  const { peer } = createIdentity(new Uint8Array(32).fill(7))
  const successor = { cloudId: south.cloudId, peer, sealing: (await openClientOf(browser.api)).party.keys.sealing }
  await replace(successor)
  expect(seeds.map((seed) => seeds.indexOf(seed))).toEqual([0, 1, 2, 2, 4])
  const { signed, definition } = await read()
  expect(signed.agents).toMatchObject([north, successor])
  expect(definition.clouds).toMatchObject([{ agents: [{ peer: north.peer }] }, { agents: [{ peer }] }])
})

test('a co-administrator whom she does not recognize is removed', async () => {
  const { browser, cluster } = await deployCluster('erin')
  const mallory = await openClientOf((await signUp(coordinator.url, 'mallory')).api)
  const stolen = await link(browser, 'stolen')
  const added = { accountId: mallory.accountId, login: 'mallory', clients: [mallory.party.keys] }
  await addAdministrator(stolen, cluster, added, signing())
  await mallory.synchronize()
  const administered = { ...cluster, owner: 'erin', isAdministered: true } as const
  await signCluster(mallory, await readCluster(mallory, administered, {}), {}, signing())
  const plan = await review(browser, stolen)
  expect(plan.lastChanged).toEqual(['lab'])
  await revoke(browser, plan)
  expect((await readCluster(browser, cluster, {})).active?.signed.authority.access?.administrators ?? []).toEqual([])
})

test('secrets that the signer of a new keyring could not read are encrypted again by a device that can', async () => {
  const { browser, read } = await deployCluster('eve')
  const phone = await openClientOf(browser.api, 'phone')
  await browser.admit(decodeLink(phone.link()))
  await phone.synchronize()
  expect(await syncClusters(phone, signing())).toMatchObject([{ error: { code: 'secrets-sealed' } }])
  expect(await syncClusters(browser, signing())).toMatchObject([{ isUpdated: true }])
  await openBundle(phone.party.identity, (await read()).bundle)
})

test('a cluster gets new secrets when its coordinator has a new key', async () => {
  const { browser, read, token } = await deployCluster('gwen')
  const { seed } = await read()
  const { url } = stack.adopt(await startCoordinatorHere(coordinator.store), (started) => started.stop())
  const api = createApiClient({ baseUrl: url, fetch, random: systemRandom }).withToken(new Secret(token))
  expect(await replaceSecrets({ ...browser, api }, [], signing())).toMatchObject([{ error: undefined }])
  expect((await read()).seed).not.toBe(seed)
})

test("a cluster that is ending is signed for its agent's new keys, and gets no new secrets", async () => {
  const { browser, cluster, read, agents } = await deployCluster('hana')
  await agents.disposeAsync()
  await endDeployment(browser, cluster, signing())
  const { seed, signed } = await read()
  const { peer } = createIdentity(new Uint8Array(32).fill(8))
  const successors = signed.agents.slice(1).map((agent) => ({ ...agent, peer }))
  expect(await replaceSecrets(browser, successors, signing())).toMatchObject([{ error: undefined }])
  expect(await read()).toMatchObject({ seed, state: { isEnding: true }, signed: { agents: [{}, { peer }] } })
})

test('a cluster that has ended stops trusting a removed device, and does not start again', async () => {
  const { muster, browser, cluster } = await deployCluster('fay')
  const deployment = () => browser.api.clusters.deployment(cluster.id)
  await muster('down', 'lab', '--yes', '--keep-definition')
  const { revision } = await until('the end', () =>
    deployment().then((one) => (one.state === 'ended' ? one : undefined)),
  )
  const stolen = await link(browser, 'stolen')
  const isTrusted = async () => {
    const { active } = await readCluster(browser, cluster, {})
    return active !== undefined && knowsClient(chainHeadOf(active.signed), keyOf(stolen))
  }
  expect(await isTrusted()).toBe(true)
  await revoke(browser, await review(browser, stolen))
  expect(await replaceSecrets(browser, [], signing())).toMatchObject([{ error: undefined }])
  expect(await deployment()).toMatchObject({ state: 'ended', revision })
  expect(await isTrusted()).toBe(false)
})

test('the review names the clusters that run, and those that the stolen device has changed last', async () => {
  const { browser, cluster, sign, agents } = await deployCluster('ines')
  const stolen = await link(browser, 'stolen')
  expect(await review(browser, stolen)).toMatchObject({ running: ['lab'], lastChanged: [] })
  await sign({}, stolen)
  expect(await review(browser, stolen)).toMatchObject({ lastChanged: ['lab'] })
  expect(await syncCluster(browser, cluster, signing())).toBe(false)
  expect(await syncCluster(browser, cluster, signing(), keyOf(stolen))).toBe(true)
  await agents.disposeAsync()
  await endDeployment(browser, cluster, signing())
  expect(await review(browser, stolen)).toMatchObject({ running: [], lastChanged: [] })
})

test('what an unlinked device has signed stays valid only for a client that had verified it before', async () => {
  const { browser, cluster, read, sign } = await deployCluster('iris')
  const [phone, stolen] = [await link(browser, 'phone'), await link(browser, 'stolen')]
  await phone.synchronize()
  await readCluster(phone, cluster, {})
  await sign({}, stolen)
  const { signed } = await read()
  await browser.amend((keyring) => ({ ...keyring, clients: keyring.clients.slice(0, -1) }))
  await phone.synchronize()
  expect((await read()).signed).toEqual(signed)
  await expect(readCluster(phone, cluster, {})).rejects.toMatchObject({ code: 'unverified' })
})

test('an own machine that she does not recognize is removed, and one that she does stays', async () => {
  const { browser, read, sign } = await deployCluster('jane')
  const stolen = await link(browser, 'stolen')
  const { definition: before } = await read()
  const services = [...before.services, { name: 'worker', kind: 'scalable', max: 0 } as const]
  const machines = ['desk', 'planted'].map((name) => ({ name, key: name.padEnd(43, 'A') }))
  await sign(
    { definition: { version: 2, definition: machines.reduce(withOwnMachine, { ...before, services }) } },
    stolen,
  )
  const plan = await review(browser, stolen)
  const kept = new Set(plan.suspects.filter(({ name }) => name === 'desk').map(({ id }) => id))
  await revokeAccess(browser, plan, { kept }, signing())
  expect(ownMachinesOf((await read()).definition)).toMatchObject([{ name: 'desk' }])
})

test('a revoked ssh key leaves a cluster with its next revision, and cannot be added again', async () => {
  const { browser, read, sign } = await deployCluster('kate')
  const [own, stolen] = [sshKeyOf('laptop'), sshKeyOf('stolen')]
  const roster = { users: [{ name: 'kate', uid: 2000, admin: true, keys: [own, stolen] }], former: [] }
  const state = { ...(await read()).state, roster }
  await sign({ state })
  await browser.amend((keyring) => ({ ...keyring, revokedSshKeys: [keyFingerprint(stolen)] }))
  await sign({})
  expect((await read()).state.roster?.users).toMatchObject([{ keys: [own] }])
  await expect(sign({ state })).rejects.toMatchObject({ code: 'user-refused' })
})

test('a co-administrator is added or removed without the others, and a mistyped name is not reported as removed', async () => {
  const { browser, cluster } = await deployCluster('lise')
  for (const login of ['otto', 'fritz']) {
    const { accountId, party } = await openClientOf((await signUp(coordinator.url, login)).api)
    await addAdministrator(browser, cluster, { accountId, login, clients: [party.keys] }, signing())
  }
  const remove = (login: string) => removeAdministrator(browser, cluster, login, signing())
  expect([await remove('oto'), await remove('fritz')]).toEqual([false, true])
  const { active } = await readCluster(browser, cluster, {})
  expect(active?.signed.authority.access?.administrators).toMatchObject([{ login: 'otto' }])
})

test('a device that was unlinked earlier still loses its ssh keys when it is removed', async () => {
  const laptop = await openClientOf((await signUp(coordinator.url, 'mary')).api)
  const stolen = await link(laptop, 'stolen')
  const fingerprint = `SHA256:${'A'.repeat(43)}`
  await stolen.amend((keyring) => withOwnSshKeys(keyring, stolen.party.signer, [fingerprint]))
  const plan = await review(laptop, stolen)
  await laptop.amend((keyring) => ({ ...keyring, clients: keyring.clients.slice(0, 1) }))
  await revoke(laptop, plan)
  expect(laptop.keyring().revokedSshKeys).toEqual([fingerprint])
})

test('a device that the stolen one has once listed with a false sealing key keeps its own', async () => {
  const stolen = await openClientOf((await signUp(coordinator.url, 'nora')).api, 'stolen')
  const laptop = await openClientOf(stolen.api)
  await stolen.synchronize()
  const entry = { ...stolen.party.keys, signing: keyOf(laptop), name: 'laptop', addedAt: new Date().toISOString() }
  await stolen.amend((keyring) => ({ ...keyring, clients: [...keyring.clients, entry] }))
  await stolen.amend((keyring) => ({ ...keyring, clients: keyring.clients.slice(0, 1) }))
  await linkWith(stolen, laptop, signing())
  await revoke(laptop, await review(laptop, stolen))
  expect(laptop.keyring().clients).toMatchObject([laptop.party.keys])
})
