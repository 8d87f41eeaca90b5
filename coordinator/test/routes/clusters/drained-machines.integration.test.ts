import { verifyDeployment } from '@muster/mesh/trust/deployment.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { expect, test } from 'vitest'
import { createTestApp } from '../../test-app.ts'
import { createCloud, createCluster, deploy, machinesOf, ordersOf, sendReport, workers } from '../../test-cloud.ts'
import { SEED, silentMeshes } from '../../test-meshes.ts'

const worker = (slot: number, generation = 0) => ({ service: 'worker', cloud: 'north', slot, generation })

/** A cluster with three workers that its agent has reported. */
async function start() {
  const testApp = await createTestApp({ createMeshes: silentMeshes })
  const alice = await testApp.signUp('alice')
  const north = await createCloud(testApp, alice, 'north')
  const cluster = await createCluster(alice, [north])
  await deploy(alice, cluster, { machines: [workers(3)], bundle: 'c2VhbGVk' })
  const holding = [{ cluster, revision: 1 }]
  await sendReport(north, {
    clusters: [{ cluster, revision: 1, machines: machinesOf('worker', 3) }],
    received: holding,
  })
  const change = (body: object) => alice.call('PATCH', `/api/v2/clusters/${cluster}/deployment`, { body })
  /** The newest deployment as its agent gets it. */
  const signed = async () => {
    const order = ordersOf(await sendReport(north, { received: holding })).get(cluster)
    const trust = { cluster, coordinator: createIdentity(SEED).peer }
    return { order, ...(await verifyDeployment(String(order?.['order']), trust)) }
  }
  return { alice, north, cluster, change, signed }
}

test('draining machines creates a signed revision that keeps everything else as deployed', async () => {
  const { alice, north, cluster, change, signed } = await start()
  // Saved but not deployed: draining must not roll it out to the machines.
  const body = { services: [{ name: 'worker', kind: 'scalable', max: 2 }], clouds: [north.inDefinition] }
  await alice.call('PUT', `/api/v2/clusters/${cluster}/definition`, { body, headers: { 'if-match': '*' } })
  const changed = await change({ after: 1, drained: [worker(1)] })
  expect(changed.json).toMatchObject({
    revision: 2,
    definitionVersion: 1,
    machines: [workers(3)],
    drained: [worker(1)],
  })
  expect(await signed()).toMatchObject({
    revision: 2,
    definition: 1,
    machines: [workers(3)],
    drained: [worker(1)],
    order: { bundle: 'c2VhbGVk' },
  })
  expect((await change({ after: 1, drained: [] })).json['code']).toBe('deployment-changed')
  await change({ after: 2, drained: [] })
  expect((await signed()).drained).toBeUndefined()
})

test('a deployment that does not mention them leaves them drained, unless they are gone or replaced', async () => {
  const { alice, north, cluster, change, signed } = await start()
  const drained = [worker(0), worker(1), worker(2, 7)]
  expect((await change({ after: 1, drained })).json['drained']).toEqual([worker(0), worker(1)])
  await sendReport(north, { clusters: [{ cluster, revision: 2, machines: machinesOf('worker', 1) }] })
  expect((await alice.call('GET', `/api/v2/clusters/${cluster}/deployment`)).json['drained']).toEqual([worker(0)])
  await deploy(alice, cluster, { after: 2, machines: [workers(4)] })
  expect((await signed()).drained).toEqual([worker(0)])
  await deploy(alice, cluster, { after: 3, machines: [workers(4)], drained: [] })
  expect((await signed()).drained).toBeUndefined()
})

test('nothing is drained before there is a deployment, or while it ends', async () => {
  const { alice, north, cluster, change } = await start()
  const other = await createCluster(alice, [north], 'other')
  const path = `/api/v2/clusters/${other}/deployment`
  expect((await alice.call('PATCH', path, { body: { after: 1, drained: [] } })).json['code']).toBe('not-deployed')
  await alice.call('DELETE', `/api/v2/clusters/${cluster}/deployment`)
  expect((await change({ after: 2, drained: [worker(0)] })).json['code']).toBe('invalid-deployment')
})

test('a pause is signed for the agents and persists across other changes until it is ended', async () => {
  const { alice, cluster, change, signed } = await start()
  expect((await change({ after: 1, isPaused: true })).json).toMatchObject({ revision: 2, isPaused: true })
  expect(await signed()).toMatchObject({ isPaused: true, machines: [workers(3)] })
  await change({ after: 2, drained: [worker(1)] })
  expect((await deploy(alice, cluster, { after: 3, machines: [workers(4)] })).json).toMatchObject({ isPaused: true })
  expect((await change({ after: 4, isPaused: false })).json).toMatchObject({ drained: [worker(1)] })
  expect((await signed()).isPaused).toBeUndefined()
})
