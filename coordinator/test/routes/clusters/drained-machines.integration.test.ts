import type { DesiredState } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { createTestApp } from '../../test-app.ts'
import { createCloud, createCluster, machinesOf, ordersOf, sendReport, workers } from '../../test-cloud.ts'
import { silentMeshes } from '../../test-meshes.ts'
import { BUNDLE, deploy, endDeployment, latestReceipt, openRequest } from '../../test-signing.ts'

const worker = (slot: number, generation = 0) => ({ service: 'worker', cloud: 'north', slot, generation })

/** A cluster with three workers that its agent has reported. */
async function start() {
  const testApp = await createTestApp({ createMeshes: silentMeshes })
  const alice = await testApp.signUp('alice')
  const north = await createCloud(testApp, alice, 'north')
  const cluster = await createCluster(alice, [north])
  await deploy(alice, cluster, { machines: [workers(3)] })
  const holding = [await latestReceipt(alice, cluster)]
  await sendReport(north, {
    clusters: [{ cluster, revision: 1, machines: machinesOf('worker', 3) }],
    received: holding,
  })
  const change = (state: Partial<DesiredState>) => deploy(alice, cluster, { ...state, keepsDefinition: true })
  /** The newest deployment as its agent gets it. */
  const signed = async () => {
    const order = ordersOf(await sendReport(north, { received: holding })).get(cluster)
    return { order, ...openRequest(order).state }
  }
  return { alice, north, cluster, change, signed }
}

test('a revision that drains machines keeps everything else as deployed', async () => {
  const { alice, north, cluster, change, signed } = await start()
  // Saved but not deployed: draining must not roll it out to the machines.
  const body = { services: [{ name: 'worker', kind: 'scalable', max: 2 }], clouds: [north.inDefinition] }
  await alice.call('PUT', `/api/v2/clusters/${cluster}/definition`, { body, headers: { 'if-match': '*' } })
  const changed = await change({ drained: [worker(1)] })
  expect(changed.json).toMatchObject({
    revision: 2,
    definitionVersion: 1,
    machines: [workers(3)],
    drained: [worker(1)],
  })
  expect(await signed()).toMatchObject({
    machines: [workers(3)],
    drained: [worker(1)],
    order: { revision: 2, bundle: BUNDLE },
  })
})

test('requests for machines are shown only while those machines exist', async () => {
  const { alice, north, cluster, change } = await start()
  const slots = [worker(0), worker(1), worker(2, 7)]
  const existing = [worker(0), worker(1)]
  expect((await change({ drained: slots, stopped: slots })).json).toMatchObject({
    drained: existing,
    stopped: existing,
  })
  await sendReport(north, { clusters: [{ cluster, revision: 2, machines: machinesOf('worker', 1) }] })
  expect((await alice.call('GET', `/api/v2/clusters/${cluster}/deployment`)).json['drained']).toEqual([worker(0)])
})

test('nothing is shown as drained or paused while a deployment ends', async () => {
  const { alice, cluster, change } = await start()
  expect((await change({ isPaused: true, drained: [worker(0)] })).json).toMatchObject({ isPaused: true })
  const { json } = await endDeployment(alice, cluster)
  expect([json['isPaused'], json['drained']]).toEqual([undefined, []])
})
