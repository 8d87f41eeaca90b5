import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { signKeyring } from '@muster/protocol/orders/keyring.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { backup, restore } from '../../../src/operator/backup.ts'
import {
  type Call,
  createCall,
  createTestApp,
  listAt,
  pick,
  type TestApp,
  type TestPerson,
  textAt,
} from '../../test-app.ts'
import {
  addCloud,
  createCloud,
  createCluster,
  enroll,
  machinesOf,
  ordersOf,
  REPORT,
  sendReport,
  type TestCloud,
  workers,
} from '../../test-cloud.ts'
import { silentMeshes } from '../../test-meshes.ts'
import {
  deploy,
  endDeployment,
  LAPTOP,
  newParty,
  openRequest,
  publishKeyring,
  receiptOf,
  signChange,
} from '../../test-signing.ts'

type Request = Readonly<Record<string, unknown>>

const pathOf = (cluster: string, rest = '') => `/api/v2/clusters/${cluster}${rest}`
const deleteCluster = ({ call }: TestPerson, cluster: string) =>
  call('DELETE', pathOf(cluster), { headers: { 'if-match': '*' } })
const namesOf = async ({ call }: TestPerson) =>
  listAt(await call('GET', '/api/v2/clusters'), 'items').map(({ name }) => name)
const logOf = async ({ call }: TestPerson, cluster: string) =>
  listAt(await call('GET', pathOf(cluster, '/log')), 'items')
    .map(({ text }) => text)
    .join('\n')
const problemsOf = async ({ call }: TestPerson, { id }: TestCloud) =>
  listAt(await call('GET', `/api/v2/clouds/${id}`), 'report.problems')

/** The latest deployment of a cluster, as an agent stores it. */
async function fetchRequest(cloud: TestCloud, cluster: string): Promise<Request> {
  const { user: _user, ...request } = ordersOf(await sendReport(cloud)).get(cluster) ?? {}
  return request
}

/** Connects as an agent that has this deployment, and uploads it if the coordinator requests that. */
async function connect(cloud: Pick<TestCloud, 'call'>, request: Request, upload = request) {
  const receipt = receiptOf(request)
  const { cluster, revision } = receipt
  const status = { received: [receipt], clusters: [{ cluster, revision, machines: machinesOf('worker', 1) }] }
  const isRequested = (await sendReport(cloud, status)).json['missing'] === cluster
  const response = await sendReport(cloud, { ...status, ...(isRequested ? { upload } : {}) })
  expect(response.json['missing']).toBeUndefined()
  return { isRequested, response }
}

/** Alice has a cloud. `takeBackup` returns a function that replaces the server with one restored from that backup. */
async function start({ hasKeyring = true } = {}) {
  const first = await createTestApp({ createMeshes: silentMeshes })
  let current = first
  const follow =
    (headers: Readonly<Record<string, string>>): Call =>
    (...call) =>
      createCall(current.app, headers)(...call)
  const signUp = async (login: string): Promise<TestPerson> => {
    const person = await current.signUp(login)
    return { ...person, call: follow({ cookie: person.cookie, 'sec-fetch-site': 'same-origin' }) }
  }
  const addAgent = async (person: TestPerson, name: string): Promise<TestCloud> => {
    const cloud = await createCloud(current, person, name)
    return { ...cloud, call: follow({ authorization: `Bearer ${cloud.token}` }) }
  }
  const takeBackup = async () => {
    const folder = await mkdtemp(join(tmpdir(), 'muster-restore-'))
    onTestFinished(() => rm(folder, { recursive: true, force: true }))
    await backup(current.store, join(folder, 'backup'), first.clock.now())
    return async (): Promise<TestApp> => {
      await restore(join(folder, 'backup'), join(folder, 'data'))
      current = await createTestApp({ folder: join(folder, 'data'), clock: first.clock, createMeshes: silentMeshes })
      return current
    }
  }
  const alice = await signUp('alice')
  if (hasKeyring) await publishKeyring(alice, 1, [LAPTOP])
  const north = await addAgent(alice, 'north')
  /** Deploys a new cluster with one worker in the first cloud. */
  const launch = async (clouds: readonly TestCloud[] = [north], person = alice) => {
    const cluster = await createCluster(person, clouds)
    expect((await deploy(person, cluster, { machines: [workers(1)] })).status).toBe(200)
    return cluster
  }
  const save = (cluster: string, max: number) => {
    const body = { services: [{ name: 'worker', kind: 'scalable', max }], clouds: [north.inDefinition] }
    return alice.call('PUT', pathOf(cluster, '/definition'), { body, headers: { 'if-match': '*' } })
  }
  return { testApp: first, alice, north, signUp, addAgent, takeBackup, launch, save }
}

describe('after a restore from backup', { tags: ['slow'] }, () => {
  test('a cluster that was created since is listed again, with the clients that were linked since', async () => {
    const { alice, north, takeBackup, launch } = await start()
    const goBack = await takeBackup()
    const phone = await newParty(2)
    await publishKeyring(alice, 2, [LAPTOP, phone])
    const cluster = await launch()
    await deploy(alice, cluster, { by: phone, isPaused: true })
    const request = await fetchRequest(north, cluster)
    const { json: signed } = await alice.call('GET', pathOf(cluster, '/signed'))
    const { json: before } = await alice.call('GET', pathOf(cluster))
    await goBack()
    expect(await namesOf(alice)).toEqual([])

    expect((await connect(north, request)).response.json).toMatchObject({ deployments: [], ended: [] })
    expect((await alice.call('GET', pathOf(cluster))).json).toEqual(before)
    expect((await alice.call('GET', pathOf(cluster, '/signed'))).json).toEqual(signed)
    expect((await alice.call('GET', pathOf(cluster, '/deployment'))).json).toMatchObject({
      ...{ revision: 2, state: 'running', isPaused: true },
      clouds: [{ name: 'north', revision: 2, machines: [{ service: 'worker' }] }],
    })
    expect(await logOf(alice, cluster)).toContain('Recovered revision 2')
    expect((await deploy(alice, cluster, { by: phone })).json['revision']).toBe(3)
  })

  test('a newer revision is not rolled back, and its definition keeps its content although its number was issued again', async () => {
    const { alice, north, takeBackup, launch, save } = await start()
    const cluster = await launch()
    const goBack = await takeBackup()
    await save(cluster, 20)
    await deploy(alice, cluster, { machines: [workers(15)] })
    const request = await fetchRequest(north, cluster)
    await goBack()
    await save(cluster, 5)

    expect((await connect(north, request)).response.json['deployments']).toEqual([])
    const { json } = await alice.call('GET', pathOf(cluster, '/deployment'))
    expect(json).toMatchObject({ revision: 2, definitionVersion: 3, machines: [workers(15)] })
    const maxOf = async (version: number) =>
      pick(await alice.call('GET', pathOf(cluster, `/versions/${version}`)), 'definition.services.0.max')
    expect([await maxOf(2), await maxOf(3)]).toEqual([5, 20])
    expect(await logOf(alice, cluster)).toContain('formerly version 2, is now version 3')
  })

  test.each([
    ['the same revision', 1],
    ['a lower revision', 3],
  ])(
    'a change that is deployed as %s before the agent connects is shown as a problem until the next one',
    async (_, changes) => {
      const { alice, north, takeBackup, launch, save } = await start()
      const cluster = await launch()
      const goBack = await takeBackup()
      for (let count = 1; count <= changes; count += 1) await deploy(alice, cluster, { machines: [workers(count + 1)] })
      const request = await fetchRequest(north, cluster)
      await goBack()
      await save(cluster, 9)
      await deploy(alice, cluster, { machines: [workers(9)] })

      await connect(north, request)
      const shown = await alice.call('GET', pathOf(cluster, '/deployment'))
      expect(shown.json).toMatchObject({
        machines: [workers(9)],
        clouds: [{ problem: expect.stringContaining('Deploy the cluster again') }],
      })
      expect(await problemsOf(alice, north)).toEqual([])
      expect(pick(await alice.call('GET', pathOf(cluster, '/signed')), 'latestRevision')).toBeGreaterThan(2)
      await deploy(alice, cluster)
      const next = ordersOf(await sendReport(north, { received: [receiptOf(request)] })).get(cluster)
      expect(openRequest(next).state.machines).toEqual([workers(9)])
      expect(pick(await alice.call('GET', pathOf(cluster, '/deployment')), 'clouds.0.problem')).toBeUndefined()
    },
  )

  test('a cluster whose name is taken is listed under another one, and can be changed', async () => {
    const { alice, north, takeBackup, launch } = await start()
    const earlier = await createCluster(alice, [north])
    const goBack = await takeBackup()
    await deleteCluster(alice, earlier)
    const cluster = await launch()
    const request = await fetchRequest(north, cluster)
    await goBack()
    await connect(north, request)
    expect((await namesOf(alice)).toSorted()).toEqual(['farm', `farm-${cluster.slice(-6)}`])
    expect(await logOf(alice, cluster)).toContain('the name farm is taken')
    expect((await endDeployment(alice, cluster)).json['state']).toBe('ending')
  })

  test('a cloud that was added since is named in the log, and rejoins when its agent has enrolled again', async () => {
    const { alice, north, addAgent, takeBackup, launch } = await start()
    const goBack = await takeBackup()
    const south = await addAgent(alice, 'south')
    const cluster = await launch([north, south])
    const request = await fetchRequest(north, cluster)
    const restored = await goBack()
    await connect(north, request)
    expect(await logOf(alice, cluster)).toContain('does not know the agent of south')

    const { peer, sealing } = openRequest(request).agents[1] ?? {}
    const enrolled = await enroll(restored, textAt(await addCloud(alice, 'south'), 'token'), { peer, sealing })
    await connect({ call: createCall(restored.app, { authorization: `Bearer ${textAt(enrolled, 'token')}` }) }, request)
    expect(listAt(await alice.call('GET', pathOf(cluster, '/deployment')), 'clouds')).toMatchObject([
      { name: 'north', revision: 1 },
      { name: 'south', revision: 1 },
    ])
  })

  test('a cluster that was being deleted finishes, although its agent has no bundle', async () => {
    const { alice, north, takeBackup, launch } = await start()
    const goBack = await takeBackup()
    const cluster = await launch()
    await endDeployment(alice, cluster)
    const request = await fetchRequest(north, cluster)
    await goBack()
    await connect(north, request)
    expect((await alice.call('GET', pathOf(cluster, '/deployment'))).json['state']).toBe('ending')
    const empty = { received: [receiptOf(request)], clusters: [{ cluster, revision: 2, isEnding: true, machines: [] }] }
    expect((await sendReport(north, empty)).json['ended']).toEqual([cluster])
  })

  test("an account's first keys are recovered from its own cloud", async () => {
    const { alice, north, takeBackup, launch } = await start({ hasKeyring: false })
    const goBack = await takeBackup()
    const request = await fetchRequest(north, await launch())
    await goBack()
    await connect(north, request)
    expect([await namesOf(alice), (await alice.call('GET', '/api/v2/keyring?after=0')).json['version']]).toEqual([
      ['farm'],
      1,
    ])
  })
})

describe('an upload', () => {
  test.each([false, true])('does not bring back a cluster that was deleted (swept: %s)', async (isSwept) => {
    const { testApp, alice, north, launch } = await start()
    const cluster = await launch()
    const request = await fetchRequest(north, cluster)
    await endDeployment(alice, cluster)
    await sendReport(north, { clusters: [{ cluster, revision: 2, isEnding: true, machines: [] }] })
    expect((await deleteCluster(alice, cluster)).status).toBe(204)
    if (isSwept) await testApp.app.sweep()
    await connect(north, request)
    expect(await namesOf(alice)).toEqual([])
    if (!isSwept) return
    expect(await problemsOf(alice, north)).toMatchObject([{ message: expect.stringContaining('has deleted it') }])
    const empty = { received: [receiptOf(request)], clusters: [{ cluster, revision: 1, isEnding: true, machines: [] }] }
    expect((await sendReport(north, empty)).json['ended']).toEqual([cluster])
  })

  test('brings back a running cluster that a token has written off and deleted', async () => {
    const { alice, north, launch } = await start()
    const cluster = await launch()
    const request = await fetchRequest(north, cluster)
    await alice.call('DELETE', pathOf(cluster, '/deployment?forget=north'))
    expect((await deleteCluster(alice, cluster)).status).toBe(204)
    await connect(north, request)
    const { json } = await alice.call('GET', pathOf(cluster, '/deployment'))
    expect(json).toMatchObject({ revision: 1, state: 'running', machines: [workers(1)] })
    expect((await connect(north, request)).isRequested).toBe(false)
  })

  test.each([
    [2, false],
    [5, false],
    [5, true],
  ])(
    'of revision %i does not replace a revision 2 that the owner has signed later (ending: %s)',
    async (revision, isEnding) => {
      const { alice, north, launch, save } = await start()
      const cluster = await launch()
      const { base: _base, ...abandoned } = await signChange(alice, cluster, { revision, machines: [workers(9)] })
      await save(cluster, 3)
      await deploy(alice, cluster, { machines: [workers(0)], isEnding })
      await connect(north, { ...abandoned, cluster, revision })
      const { json } = await alice.call('GET', pathOf(cluster, '/deployment'))
      expect(json).toMatchObject({ revision: 2, state: isEnding ? 'ending' : 'running' })
      expect(JSON.stringify(json)).toContain('runs another copy')
    },
  )

  test("cannot take over another account's cluster", async () => {
    const { testApp, alice, signUp, addAgent, launch } = await start()
    const cluster = await launch()
    const signed = async () => (await alice.call('GET', pathOf(cluster, '/signed'))).json
    const before = await signed()
    const mallory = await signUp('mallory')
    const stranger = await addAgent(mallory, 'north')
    const own = await createCluster(mallory, [stranger])
    const input = { cluster, lastSerial: Math.floor(testApp.clock.now() / 1000) + 10 }
    const { base: _base, ...forged } = await signChange(mallory, own, { revision: 5, input })
    await connect(stranger, { ...forged, cluster, revision: 5 })
    expect(testApp.log()).toContain('belongs to another account')
    expect(await signed()).toEqual(before)
  })

  test('that does not verify is requested once, and changes nothing', async () => {
    const { alice, north, signUp, addAgent, takeBackup, launch } = await start()
    const stranger = await addAgent(await signUp('mallory'), 'north')
    const goBack = await takeBackup()
    const cluster = await launch()
    const request = await fetchRequest(north, cluster)
    const thief = await newParty(9)
    const keyring = {
      accountId: alice.id,
      version: 5,
      clients: [{ ...thief.keys, name: 'x', addedAt: '2026-01-01T00:00:00Z' }],
    }
    const input = { keyring, keyrings: [signKeyring(keyring, thief.signer)] }
    const { base: _base, ...forged } = await signChange(alice, cluster, { by: thief, input })
    await goBack()
    const attempts = [
      [stranger, request, request, 'does not list this cloud'],
      [north, request, { ...request, bundle: 'b3RoZXI' }, 'bundle does not match'],
      [north, { ...request, ...forged, revision: 2 }, undefined, 'not signed by a current client'],
    ] as const
    for (const [cloud, agentCopy, upload, reason] of attempts) {
      expect((await connect(cloud, agentCopy, upload)).isRequested, reason).toBe(true)
      expect((await connect(cloud, agentCopy, upload)).isRequested, reason).toBe(false)
      if (cloud === north) expect(JSON.stringify(await problemsOf(alice, north))).toContain(reason)
    }
    expect([await namesOf(alice), (await alice.call('GET', '/api/v2/keyring?after=0')).json['version']]).toEqual([
      [],
      1,
    ])
  })
})

test("after a restore, a guest's cluster waits for the guest's keys, and the cloud's owner sees it meanwhile", async () => {
  const { alice, north, signUp, takeBackup, launch } = await start()
  const bob = await signUp('bob')
  const goBack = await takeBackup()
  const carol = await signUp('carol')
  const users = ['bob', 'carol'].map((account) => ({
    account,
    allowance: {},
    machines: 0,
    cpus: 0,
    memoryMiB: 0,
    spent: [],
  }))
  const requests: Request[] = []
  for (const guest of [bob, carol]) {
    await sendReport(north, { report: { ...REPORT, users } })
    const shared = { ...north, inDefinition: { ...north.inDefinition, cloud: 'alice/north' } }
    requests.push(await fetchRequest(north, await launch([shared], guest)))
  }
  const [ofBob = {}, ofCarol = {}] = requests
  await goBack()

  await connect(north, ofCarol)
  expect(await problemsOf(alice, north)).toMatchObject([
    { code: 'unknown-cluster', message: expect.stringMatching(/farm \(clu_.*has no account/) },
  ])
  await connect(north, ofBob)
  expect(await problemsOf(alice, north)).toMatchObject([{ message: expect.stringMatching(/a cluster .*has no keys/) }])
  expect([await namesOf(bob), (await connect(north, ofBob)).isRequested]).toEqual([[], false])
  await publishKeyring(bob, 1, [LAPTOP])
  await connect(north, ofBob)
  expect([await namesOf(bob), await problemsOf(alice, north)]).toEqual([['farm'], []])
})
