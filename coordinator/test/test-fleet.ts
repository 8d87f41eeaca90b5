import { expect } from 'vitest'
import { createTestApp, type TestAppOptions } from './test-app.ts'
import { createCloud, createCluster, machinesOf, sendReport, workers } from './test-cloud.ts'
import { silentMeshes } from './test-meshes.ts'
import { pairMachine } from './test-pairing.ts'
import { BUNDLE, deploy } from './test-signing.ts'

const euros = (amount: number) => [{ amount, currency: 'EUR' }]

/** A server with a value for every metric: alice has a paired machine, and a cluster with a queue in two clouds. */
export async function createTestFleet(options: TestAppOptions = {}) {
  const testApp = await createTestApp({ createMeshes: silentMeshes, hasProcessMetrics: true, ...options })
  const alice = await testApp.signUp('alice')
  const machine = await pairMachine(testApp, alice)
  const [north, south] = [await createCloud(testApp, alice, 'north'), await createCloud(testApp, alice, 'south')]
  const cluster = await createCluster(alice, [north, south], 'lab', {
    budget: { amount: 100, currency: 'EUR', per: 'month' },
  })
  await deploy(alice, cluster, { machines: [workers(2), workers(1, 'south')], bundle: BUNDLE })

  /** Reports a booting worker for each set of overrides. */
  async function report(overrides: readonly object[], cloud = north, staleSince?: string): Promise<void> {
    const machines = machinesOf('worker', overrides.length).map((one, slot) => ({ ...one, ...overrides[slot] }))
    const use = { demand: 7, desired: machines.length, running: 0, draining: 0, hourly: euros(0.25) }
    const queue = { jobs: { running: 3, pending: 28 }, workers: [], staleSince }
    const services = [{ service: 'worker', seconds: 3600, idleSeconds: 0, unpricedSeconds: 0, money: euros(20) }]
    const costs = ['2026-10-31', '2026-11-21'].map((day) => ({ cluster, day, services }))
    const response = await sendReport(cloud, { clusters: [{ cluster, revision: 1, machines, use, queue }], costs })
    expect(response.status, response.text).toBe(200)
  }
  const blocked = { type: 'launch-blocked', message: 'the quota is used up', since: '2026-11-22T12:00:00Z' }
  await report([{}, {}])
  await report([{ phase: 'pending', conditions: [blocked] }], south)
  return { testApp, alice, machine, north, south, cluster, report }
}
