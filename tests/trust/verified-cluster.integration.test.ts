import { addAdministrator, removeAdministrator } from '@muster/clusters/deploy/administrators.ts'
import { readCluster } from '@muster/clusters/deploy/read-cluster.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { type OwnerClient, openClient } from '@muster/protocol/orders/client.ts'
import { signKeyring } from '@muster/protocol/orders/keyring.ts'
import { decodeToken, signDefinition } from '@muster/protocol/orders/signed-definition.ts'
import { readStatement, signStatement } from '@muster/protocol/orders/statement.ts'
import { DefinitionClaims, DeploymentClaims } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { startFakeAgent } from '../cli/harness/fake-cloud-agent.ts'
import { hurriedClock } from '../cli/harness/in-process-cli.ts'
import { startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { createPersonAtTerminal, type PersonAtTerminal } from '../clouds/person-at-terminal.ts'
import { openClientOf } from '../running/own.ts'

/* A client builds only on what it has verified. `hostile-coordinator` tries far more lies, with real agents. */

const stack = new AsyncDisposableStack()
let alice: PersonAtTerminal
let bob: PersonAtTerminal
let url = ''

beforeAll(async () => {
  const coordinator = await startCoordinatorHere()
  stack.defer(() => coordinator.stop())
  url = coordinator.url
  alice = await createPersonAtTerminal(stack, url, 'alice')
  bob = await createPersonAtTerminal(stack, url, 'bob')
  for (const person of [alice, bob])
    stack.use(await startFakeAgent(url, (await person.muster('cloud', 'add', 'site')).trim()))
})
afterAll(() => stack.disposeAsync())

/** @param lie - replaces the coordinator's signed copy of any cluster */
function run({ cli, token }: PersonAtTerminal, args: string, lie?: object) {
  const lying: typeof fetch = async (target, init) => {
    const response = await fetch(target, init)
    const isSignedCopy = String(target).endsWith('/signed') && (init?.method ?? 'GET') === 'GET'
    return isSignedCopy && lie !== undefined
      ? Response.json({ ...((await response.json()) as object), ...lie })
      : response
  }
  return cli.run(args.split(' '), { env: { MUSTER_TOKEN: token }, clock: hurriedClock, fetch: lying })
}

async function deploy(person: PersonAtTerminal, name: string, max = 9) {
  const services = `[{ name: worker, type: scalable, min: 1, max: ${max} }]`
  const text = `{ apiVersion: muster/v1, kind: Cluster, metadata: { name: ${name} }, services: ${services}, clouds: [{ agent: site }] }`
  expect(await run(person, `up ${person.cli.file(`${name}.yaml`, text)} --yes`)).toMatchObject({ code: 0 })
  const id = (await person.api.clusters.list()).items.find((cluster) => cluster.name === name)?.id ?? ''
  return {
    id,
    async signed() {
      const { definition, document, deployment, bundle } = await person.api.clusters.signed(id)
      return { definition, document, deployment, bundle }
    },
  }
}

async function linkBrowser(person: PersonAtTerminal): Promise<OwnerClient> {
  const browser = await openClientOf(person.api, 'browser')
  await person.muster('device', 'link', `#client=${browser.link()}`, '--yes')
  await browser.synchronize()
  return browser
}

/** Reads a cluster from a coordinator that changes its signed copy. */
function readLie(client: OwnerClient, cluster: Parameters<typeof readCluster>[1], lie: object) {
  const { api } = client
  const signed = async () => ({ ...(await api.clusters.signed(cluster.id)), ...lie })
  return readCluster({ ...client, api: { ...api, clusters: { ...api.clusters, signed } } }, cluster, {})
}

const claimsOf = (token = '') => readStatement('definition', DefinitionClaims, decodeToken(token)).value

test("a client signs nothing on top of an older revision, another cluster's, or a stranger's", async () => {
  const [lab, other, strangers] = [await deploy(alice, 'lab'), await deploy(alice, 'other'), await deploy(bob, 'lab')]
  const older = await lab.signed()
  const scale = (count: number, lie?: object) => run(alice, `cluster scale lab worker=${count}`, lie)
  expect(await scale(2)).toMatchObject({ code: 0 })
  const current = await lab.signed()
  expect((await scale(3, older)).stderr).toContain('outdated copy')
  for (const lie of [await other.signed(), await strangers.signed(), { bundle: (await other.signed()).bundle }])
    expect((await scale(3, lie)).stderr).toContain('does not verify')
  expect((await scale(3, { bundle: undefined })).stderr).toContain('does not verify')
  expect(await lab.signed()).toEqual(current)
})

test('a withheld revision cannot bring back an older definition, however high its number', async () => {
  let withheld: object = await (await deploy(alice, 'withheld')).signed()
  const withholding: typeof fetch = async (target, init) => {
    if (!String(target).endsWith('/signed')) return await fetch(target, init)
    if (init?.method !== 'PUT')
      return Response.json({ ...((await (await fetch(target, init)).json()) as object), latestRevision: 10 })
    withheld = { ...withheld, ...((await new Response(init.body).json()) as object) }
    return new Response(null, { status: 400 })
  }
  const options = { env: { MUSTER_TOKEN: alice.token }, clock: hurriedClock, fetch: withholding }
  await alice.cli.run(['cluster', 'scale', 'withheld', 'worker=2'], options)
  // The first of these may get the same serial as the withheld definition.
  for (const max of [8, 7]) await deploy(alice, 'withheld', max)
  expect((await run(alice, 'cluster scale withheld worker=3', withheld)).stderr).toContain('outdated copy')
})

test('a new co-administrator is not given another cluster of the same name', async () => {
  const [, own] = [await deploy(alice, 'twin'), await deploy(bob, 'twin')]
  await alice.muster('share', 'cluster', 'twin', 'bob', '--right', 'administer', '--yes')
  const { stderr } = await run(bob, 'cluster scale alice/twin worker=2', await own.signed())
  expect(stderr.replaceAll(/\s+/g, ' ')).toContain('signed for another cluster')
})

test("a client refuses to change the co-administrators of somebody else's cluster", async () => {
  const { id } = await deploy(alice, 'owned')
  const { id: accountId } = (await bob.api.accounts.session()).account
  const store = { load: async () => undefined, save: async () => undefined }
  const now = () => new Date().toISOString()
  const client = await openClient({ api: bob.api, accountId, name: 'laptop', store, random: systemRandom, now })
  const cluster = { id, name: 'owned', owner: 'alice', isAdministered: true } as const
  const options = { now: Date.now(), signal: new AbortController().signal }
  const added = { accountId, login: 'bob', clients: [client.party.keys] }
  await expect(addAdministrator(client, cluster, added, options)).rejects.toThrow('Only alice can change')
  await expect(removeAdministrator(client, cluster, 'bob', options)).rejects.toThrow('Only alice can change')
})

test("a cluster that the coordinator lists under another name, or as somebody else's, is not changed", async () => {
  await deploy(alice, 'listed')
  const listing = await alice.api.clusters.list({ name: 'listed' })
  const scaleListedAs = async (reference: string, change: object) => {
    const lying: typeof fetch = async (target, init) =>
      new URL(String(target)).pathname.endsWith('/clusters')
        ? Response.json({ ...listing, items: listing.items.map((cluster) => ({ ...cluster, ...change })) })
        : await fetch(target, init)
    const options = { env: { MUSTER_TOKEN: alice.token }, clock: hurriedClock, fetch: lying }
    return (await alice.cli.run(['cluster', 'scale', reference, 'worker=2'], options)).stderr.replaceAll(/\s+/g, ' ')
  }
  expect(await scaleListedAs('scratch', { name: 'scratch' })).toContain('signed for another cluster')
  expect(await scaleListedAs('bob/listed', { owner: 'bob', isAdministered: true })).toContain('but is yours')
})

test('a co-administrator can change a cluster until its owner removes him, but never its administrators', async () => {
  await deploy(alice, 'shared')
  const carol = await createPersonAtTerminal(stack, url, 'carol')
  await deploy(bob, 'own')
  await carol.muster('device', 'list')
  const scaleAsBob = async (count: number) => (await run(bob, `cluster scale alice/shared worker=${count}`)).code
  expect(await scaleAsBob(2)).not.toBe(0)
  await alice.muster('share', 'cluster', 'shared', 'bob', '--right', 'administer', '--yes')
  expect(await scaleAsBob(2)).toBe(0)
  expect((await run(bob, 'down alice/shared --yes')).stderr).toContain('Only alice can delete')
  expect((await run(bob, 'share cluster alice/shared bob --right administer --yes')).code).not.toBe(0)
  for (const _ of ['first', 'again'])
    await alice.muster('share', 'cluster', 'shared', 'carol', '--right', 'administer', '--yes')
  await alice.muster('unshare', 'cluster', 'shared', 'bob')
  expect((await run(carol, 'cluster scale alice/shared worker=4')).code).toBe(0)
  expect(await scaleAsBob(3)).not.toBe(0)
})

test('neither a stranger nor a former co-administrator can sign for a cluster that a client has seen', async () => {
  const dave = await createPersonAtTerminal(stack, url, 'dave')
  const [owner, deputy, stranger] = [
    await linkBrowser(alice),
    await openClientOf(dave.api),
    await openClientOf(bob.api),
  ]
  await deputy.synchronize()
  const { id, signed } = await deploy(alice, 'seen')
  const [own, administered] = [
    { id, name: 'seen' },
    { id, name: 'seen', owner: 'alice', isAdministered: true } as const,
  ]
  const added = { accountId: deputy.accountId, login: 'dave', clients: [deputy.party.keys] }
  for (const clients of [[stranger.party.keys], added.clients])
    await addAdministrator(owner, own, { ...added, clients }, { now: Date.now() })
  const { active } = await readCluster(deputy, administered, {})
  expect(active?.signed.authority.access?.administrators).toMatchObject([added])

  const claims = claimsOf((await signed()).definition)
  const { signer, keys } = stranger.party
  const clients = [{ ...keys, name: 'stranger', addedAt: claims.signedAt }]
  const keyrings = [signKeyring({ accountId: owner.accountId, version: 99, clients }, signer)]
  const definition = signDefinition({ ...claims, keyrings, serial: claims.serial + 1 }, signer)
  const unverified = { code: 'unverified' }
  await expect(readLie(owner, own, { definition, deployment: undefined })).rejects.toMatchObject(unverified)
  await expect(readLie(deputy, administered, { definition, deployment: undefined })).rejects.toMatchObject(unverified)

  await removeAdministrator(owner, own, 'dave', { now: Date.now() })
  const { base, document = '', definition: latest } = await alice.api.clusters.signed(id)
  const late = signDefinition({ ...claims, serial: claimsOf(latest).serial + 1 }, deputy.party.signer)
  await expect(readLie(owner, own, { definition: late, deployment: undefined })).rejects.toMatchObject(unverified)
  await expect(alice.api.clusters.submit(id, { base, document, definition: late })).rejects.toMatchObject({
    code: 'wrong-statement',
  })
})

test('a copy that is missing, or has another deployment under the same revision, is outdated', async () => {
  const browser = await linkBrowser(bob)
  const { id, signed } = await deploy(bob, 'forked')
  const cluster = { id, name: 'forked' }
  await readCluster(browser, cluster, {})
  const { value } = readStatement('deployment', DeploymentClaims, decodeToken((await signed()).deployment ?? ''))
  const deployment = encodeBase64url(signStatement('deployment', value, browser.party.signer))
  for (const lie of [{ deployment }, { definition: undefined, deployment: undefined }])
    await expect(readLie(browser, cluster, lie)).rejects.toMatchObject({ code: 'rolled-back' })
})

test("a client accepts another's later revision of the same definition, and an ending one without its bundle", async () => {
  const browser = await linkBrowser(bob)
  const { id, signed } = await deploy(bob, 'later')
  const cluster = { id, name: 'later' }
  await readCluster(browser, cluster, {})
  const before = await signed()
  const { value } = readStatement('deployment', DeploymentClaims, decodeToken(before.deployment ?? ''))
  const claims = { ...value, revision: value.revision + 1, state: { ...value.state, isEnding: true } }
  const deployment = encodeBase64url(signStatement('deployment', claims, browser.party.signer))
  expect((await readLie(browser, cluster, { deployment })).deployment?.bundle).toBe(before.bundle)
  expect((await readLie(browser, cluster, { deployment, bundle: undefined })).deployment?.state.isEnding).toBe(true)
})
