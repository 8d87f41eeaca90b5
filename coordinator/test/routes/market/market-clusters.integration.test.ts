import { expect, test } from 'vitest'
import { createTestApp, listAt, type TestApp, type TestPerson, textAt } from '../../test-app.ts'
import { createCloud, createCluster, machinesOf, onceKey, sendReport, workers } from '../../test-cloud.ts'
import { silentMeshes } from '../../test-meshes.ts'
import { exchange, pairMachine, statusBody } from '../../test-pairing.ts'
import { deploy, latestReceipt } from '../../test-signing.ts'

const API = '/api/v2'
const TEXTS = { summary: 'As many workers as jobs need', description: '', tags: [], license: 'MIT' }
const DEFINITION = { services: [{ name: 'worker', kind: 'scalable', max: 10 }], clouds: [{ name: 'north' }] }

const publish = (person: TestPerson, path: string, version: number) =>
  person.call('PUT', `${API}${path}/publication`, { body: { version, ...TEXTS, isAllPublic: true } })
const withdraw = (person: TestPerson, path: string, version: number) =>
  person.call('DELETE', `${API}${path}/publication?version=${version}`)
const deprecate = (person: TestPerson, path: string, reason: string) =>
  person.call('PUT', `${API}${path}/deprecation`, { body: { reason } })

async function createContext(person: TestPerson, name: string): Promise<string> {
  const body = { name, format: 'plain', body: 'a text' }
  return textAt(await person.call('POST', `${API}/contexts`, { body, headers: onceKey() }), 'id')
}

/** Alice has the cluster `farm` in the market; Bob has one of his own. */
async function start() {
  const testApp = await createTestApp({ createMeshes: silentMeshes })
  const [alice, bob] = [await testApp.signUp('alice'), await testApp.signUp('bob')]
  const make = async (person: TestPerson, name: string) => {
    const body = { name, ...DEFINITION }
    return textAt(await person.call('POST', `${API}/clusters`, { body, headers: onceKey() }), 'id')
  }
  const [cluster, copy] = [await make(alice, 'farm'), await make(bob, 'mine')]
  const define = (max: number) => {
    const services = [{ name: 'worker', kind: 'scalable', max }]
    const body = { ...DEFINITION, services, budget: { machineHours: 7, per: 'day' } }
    return alice.call('PUT', `${API}/clusters/${cluster}/definition`, { body, headers: { 'if-match': '*' } })
  }
  expect((await publish(alice, `/clusters/${cluster}`, 1)).status).toBe(200)
  return { testApp, alice, bob, cluster, copy, define }
}

const versionsFor = async (person: TestPerson, id: string) =>
  listAt(await person.call('GET', `${API}/clusters/${id}/versions`), 'items').map(({ version }) => version)

test('a copy of a definition shows its original, newer versions and deprecation', async () => {
  const { alice, bob, cluster, copy, define } = await start()
  const origin = `${API}/clusters/${copy}/origin`
  const note = (body: object, person = bob) => person.call('PUT', origin, { body })
  expect((await bob.call('GET', origin)).json).toEqual({})
  expect((await note({ version: 1 })).status).toBe(404)
  expect((await note({ id: copy, version: 1 })).status).toBe(404)
  expect((await note({ id: cluster, version: 2 })).status).toBe(404)
  expect((await note({ id: cluster, version: 1 })).status).toBe(204)
  expect((await note({ id: cluster, version: 1 }, alice)).status).toBe(404)
  expect((await bob.call('GET', origin)).json).toEqual({
    origin: { id: cluster, name: 'alice/farm', version: 1, latest: 1 },
  })
  await define(20)
  expect((await bob.call('GET', origin)).json).toMatchObject({ origin: { latest: 1 } })
  await publish(alice, `/clusters/${cluster}`, 2)
  expect((await bob.call('GET', origin)).json).toMatchObject({ origin: { version: 1, latest: 2 } })
  await withdraw(alice, `/clusters/${cluster}`, 1)
  await deprecate(alice, `/clusters/${cluster}`, 'Old.')
  expect((await bob.call('GET', origin)).json).toMatchObject({
    origin: { version: 1, notice: { deprecation: { reason: 'Old.' }, isWithdrawn: true } },
  })
  expect((await bob.call('GET', `${API}/clusters/${cluster}`)).json).toMatchObject({ deprecation: { reason: 'Old.' } })
  expect((await note({ version: 2 })).status).toBe(204)
  expect((await bob.call('GET', origin)).json).toMatchObject({ origin: { version: 2, notice: { deprecation: {} } } })
  await withdraw(alice, `/clusters/${cluster}`, 2)
  expect((await bob.call('GET', origin)).json).toEqual({ origin: { name: 'alice/farm', version: 2 } })
})

test('other users can compare only the versions that are published, shared with them or copied by them', async () => {
  const { testApp, alice, bob, cluster, copy, define } = await start()
  const carol = await testApp.signUp('carol')
  for (const max of [20, 30, 40]) await define(max)
  await publish(alice, `/clusters/${cluster}`, 3)
  expect(await versionsFor(alice, cluster)).toEqual([4, 3, 2, 1])
  expect(await versionsFor(bob, cluster)).toEqual([3, 1])
  const version = (person: TestPerson, number: number) =>
    person.call('GET', `${API}/clusters/${cluster}/versions/${number}`)
  const seen = await version(bob, 3)
  expect(seen.json).toMatchObject({ version: 3, definition: { services: [{ max: 30 }] } })
  expect(seen.text).not.toContain('machineHours')
  expect((await version(alice, 3)).text).toContain('machineHours')
  for (const number of [2, 4, 5]) expect((await version(bob, number)).status).toBe(404)

  await bob.call('PUT', `${API}/clusters/${copy}/origin`, { body: { id: cluster, version: 1 } })
  await withdraw(alice, `/clusters/${cluster}`, 1)
  expect([await versionsFor(bob, cluster), await versionsFor(carol, cluster)]).toEqual([[3, 1], [3]])
  await alice.call('PUT', `${API}/clusters/${cluster}/shares`, { body: { with: 'carol', right: 'read' } })
  expect(await versionsFor(carol, cluster)).toEqual([4, 3])
  await withdraw(alice, `/clusters/${cluster}`, 3)
  expect((await bob.call('GET', `${API}/clusters/${cluster}/versions`)).status).toBe(404)
  expect(await versionsFor(carol, cluster)).toEqual([4])
})

test('users of a context are notified on their machines and clusters when it is deprecated or withdrawn', async () => {
  const { testApp, alice, bob } = await start()
  const id = await createContext(alice, 'web')
  await publish(alice, `/contexts/${id}`, 1)
  const have = async (person: TestPerson) => {
    const machine = await pairMachine(testApp, person)
    const reportStatus = () => exchange(machine, { status: statusBody({ context: { id, name: 'web', version: 1 } }) })
    return { reportStatus, path: `${API}/machines/${machine.id}` }
  }
  const [hers, his] = [await have(alice), await have(bob)]
  expect((await his.reportStatus()).json).not.toHaveProperty('notice')
  await hers.reportStatus()
  await deprecate(alice, `/contexts/${id}`, 'Old.')
  await withdraw(alice, `/contexts/${id}`, 1)
  const deprecation = { reason: 'Old.' }
  const notice = { deprecation, isWithdrawn: true }
  expect((await his.reportStatus()).json).toMatchObject({ notice })
  expect((await bob.call('GET', his.path)).json).toMatchObject({ notice })
  expect(listAt(await bob.call('GET', `${API}/machines`), 'items')).toMatchObject([{ notice }])
  // She has withdrawn it herself.
  expect((await hers.reportStatus()).json['notice']).toEqual({ deprecation })
  expect((await alice.call('GET', `${API}/contexts/${id}`)).json).toMatchObject({ deprecation })

  const notices = async (person: TestPerson, contexts: readonly string[]) =>
    listAt(await person.call('POST', `${API}/market/notices`, { body: { contexts } }), 'items')
  const named = ['alice/web@1', 'alice/web@2', 'alice/other@1', 'web@1', 'no/such/name']
  expect(await notices(bob, named)).toEqual([
    { context: 'alice/web@1', ...notice },
    { context: 'alice/web@2', deprecation },
  ])
  expect(await notices(alice, ['web@1'])).toEqual([{ context: 'web@1', deprecation }])

  // An entry that operators have hidden cannot put text on other users' consoles.
  await testApp.store.write((tx) => tx.marketFeedback.hide(id, testApp.clock.now()))
  expect((await his.reportStatus()).json['notice']).toEqual({ isWithdrawn: true })
  expect(await notices(bob, named)).toEqual([{ context: 'alice/web@1', isWithdrawn: true }])
})

/** A user whose cluster has this many workers with a context, one of which has failed. */
async function runCluster(testApp: TestApp, person: TestPerson, context: object, count: number): Promise<string> {
  const north = await createCloud(testApp, person)
  const cluster = await createCluster(person, [north])
  await deploy(person, cluster, { machines: [workers(count)] })
  const machines = machinesOf('worker', count).map((machine, index) => ({
    ...machine,
    context: { ...context, state: index === 0 ? 'failed' : 'configured' },
  }))
  await sendReport(north, {
    clusters: [{ cluster, revision: 1, machines }],
    received: [await latestReceipt(person, cluster)],
  })
  return cluster
}

test('an entry also counts users who run it in clusters, each user once', async () => {
  const { testApp, alice, bob, cluster: published } = await start()
  const id = await createContext(alice, 'node')
  await publish(alice, `/contexts/${id}`, 1)
  const context = { id, name: 'node', version: 1 }
  const usage = async (entry: string) => (await bob.call('GET', `${API}/market/${entry}`)).json['usage']
  for (const login of ['one', 'two', 'three', 'four', 'five']) {
    expect([await usage(id), await usage(published)]).toEqual([undefined, undefined])
    const person = await testApp.signUp(login)
    await person.call('PUT', `${API}/account/counting`, { body: { isCounted: true } })
    const cluster = await runCluster(testApp, person, context, 3)
    await person.call('PUT', `${API}/clusters/${cluster}/origin`, { body: { id: published, version: 1 } })
    const machine = await pairMachine(testApp, person)
    await exchange(machine, { status: statusBody({ context }) })
  }
  // Nobody has agreed to be counted here.
  await runCluster(testApp, bob, context, 3)
  expect(await usage(id)).toEqual({ people: 5, machines: 20, failed: 5 })
  expect(await usage(published)).toEqual({ people: 5, machines: 15, failed: 5 })
})

test("a cloud agent receives notices about its machines' contexts, for their consoles", async () => {
  const { testApp, alice, bob } = await start()
  const id = await createContext(alice, 'node')
  await publish(alice, `/contexts/${id}`, 1)
  const north = await createCloud(testApp, bob)
  const cluster = await createCluster(bob, [north])
  await deploy(bob, cluster, { machines: [workers(1)] })
  const [machine] = machinesOf('worker', 1)
  const context = { id, name: 'node', version: 1, state: 'configured' }
  const clusters = [{ cluster, revision: 1, machines: [{ ...machine, context }] }]
  const holding = [await latestReceipt(bob, cluster)]
  expect((await sendReport(north, { clusters, received: holding })).json).not.toHaveProperty('notices')
  await deprecate(alice, `/contexts/${id}`, 'Old.')
  const notices = [{ id, version: 1, deprecation: { reason: 'Old.' } }]
  expect((await sendReport(north, { received: holding })).json).toMatchObject({ notices })
})
