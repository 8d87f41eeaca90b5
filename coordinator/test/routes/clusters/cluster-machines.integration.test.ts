import { expect, test } from 'vitest'
import { createTestApp, listAt } from '../../test-app.ts'
import { createCloud, createCluster, machinesOf, sendReport, workers } from '../../test-cloud.ts'
import { silentMeshes } from '../../test-meshes.ts'
import { deploy } from '../../test-signing.ts'

const PATH = '/api/v2/cluster-machines'

test("the machines of all of an account's clusters are listed by cluster, newest first", async () => {
  const testApp = await createTestApp({ createMeshes: silentMeshes })
  const alice = await testApp.signUp('alice')
  const north = await createCloud(testApp, alice, 'north')
  const cluster = await createCluster(alice, [north], 'farm')
  await createCluster(alice, [north], 'later')
  await deploy(alice, cluster, { machines: [workers(2)] })
  await sendReport(north, { clusters: [{ cluster, revision: 1, machines: machinesOf('worker', 2) }] })

  const machine = { service: 'worker', cloud: 'north', generation: 0, state: 'starting', addresses: ['192.0.2.20'] }
  expect(listAt(await alice.call('GET', PATH), 'items')).toMatchObject([
    { name: 'later', machines: [] },
    {
      clusterId: cluster,
      name: 'farm',
      machines: [
        { ...machine, slot: 0 },
        { ...machine, slot: 1 },
      ],
    },
  ])
  const first = await alice.call('GET', `${PATH}?limit=1`)
  expect(listAt(first, 'items').map(({ name }) => name)).toEqual(['later'])
  const next = await alice.call('GET', `${PATH}?limit=1&cursor=${String(first.json['nextCursor'])}`)
  expect(listAt(next, 'items').map(({ name }) => name)).toEqual(['farm'])

  const mallory = await testApp.signUp('mallory')
  expect(listAt(await mallory.call('GET', PATH), 'items')).toEqual([])
})

test('every route returns the same status, which is no longer ready once the agent has been silent', async () => {
  const testApp = await createTestApp({ createMeshes: silentMeshes })
  const alice = await testApp.signUp('alice')
  const north = await createCloud(testApp, alice, 'north')
  const cluster = await createCluster(alice, [north], 'farm')
  const statuses = async () => [
    (await alice.call('GET', `/api/v2/clusters/${cluster}/status`)).json,
    (await alice.call('GET', `/api/v2/clusters/${cluster}/deployment`)).json['status'],
    listAt(await alice.call('GET', '/api/v2/clusters'), 'items')[0]?.['status'],
    listAt(await alice.call('GET', PATH), 'items')[0]?.['status'],
  ]
  await deploy(alice, cluster, { machines: [workers(2)] })
  const machines = machinesOf('worker', 2).map((machine) => ({ ...machine, phase: 'joined' as const }))
  await sendReport(north, { clusters: [{ cluster, revision: 1, machines }] })
  expect(await statuses()).toMatchObject(Array(4).fill({ state: 'ready', counts: { ready: 2 } }))
  await testApp.clock.advance(120_000)
  const reason = 'the agent of north is offline, so the state of 2 machines is unknown'
  expect(await statuses()).toMatchObject(Array(4).fill({ state: 'unreachable', reason, counts: { unreachable: 2 } }))
})

test('a cluster has failed if its agent rejects the first revision', async () => {
  const testApp = await createTestApp({ createMeshes: silentMeshes })
  const alice = await testApp.signUp('alice')
  const north = await createCloud(testApp, alice, 'north')
  const cluster = await createCluster(alice, [north], 'farm')
  await deploy(alice, cluster, { machines: [workers(2)] })
  const problem = 'Revision 1 was rejected: it is not signed'
  await sendReport(north, { clusters: [{ cluster, revision: 0, machines: [], problem }] })
  expect((await alice.call('GET', `/api/v2/clusters/${cluster}/deployment`)).json).toMatchObject({
    status: { state: 'failed', reason: `north: ${problem}`, isSettled: true },
  })
})
