import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createTestApp, listAt } from '../../test-app.ts'
import { createCloud, createCluster, sendReport, workers } from '../../test-cloud.ts'
import { silentMeshes } from '../../test-meshes.ts'
import { deploy } from '../../test-signing.ts'

const pathOf = (clusterId: string, rest: string) => `/api/v2/clusters/${clusterId}${rest}`

/** A user with a cluster that is deployed in one cloud. */
async function start() {
  const clock = createVirtualClock()
  const testApp = await createTestApp({ createMeshes: silentMeshes, clock })
  const alice = await testApp.signUp('alice')
  const north = await createCloud(testApp, alice, 'north')
  const cluster = await createCluster(alice, [north])
  await deploy(alice, cluster, { machines: [workers(1)] })
  return { clock, testApp, alice, north, cluster }
}

test("a cluster's cost is its agents' last report for each day, and agents cannot report on other clusters", async () => {
  const { testApp, alice, north, cluster } = await start()
  const costs = (day: string, seconds: number) => ({
    ...{ cluster, day },
    services: [{ service: 'worker', seconds, idleSeconds: 0, unpricedSeconds: seconds, money: [] }],
  })
  await sendReport(north, { costs: [costs('2026-01-30', 60), costs('2026-01-31', 60)] })
  await sendReport(north, { costs: [costs('2026-01-31', 660)] })
  const foreign = await createCloud(testApp, await testApp.signUp('bob'), 'north')
  await sendReport(foreign, { costs: [costs('2026-01-31', 1)] })
  const read = async (since: string) => {
    const items = listAt(await alice.call('GET', pathOf(cluster, `/costs?since=${since}`)), 'items')
    return items.map(({ cloud, day, services }) => [cloud, day, (services as { seconds: number }[])[0]?.seconds])
  }
  expect(await read('2026-01-01')).toEqual([
    ['north', '2026-01-30', 60],
    ['north', '2026-01-31', 660],
  ])
  expect(await read('2026-01-31')).toHaveLength(1)
  for (const day of ['yesterday', '2026-02-30']) {
    expect((await alice.call('GET', pathOf(cluster, `/costs?since=${day}`))).status, day).toBe(400)
  }
})

test('a cluster has a history with reasons, which has a gap while an agent is silent', async () => {
  const { clock, alice, north, cluster } = await start()
  const report = (requested: number, why: string) => {
    const needed = [{ service: 'worker', count: requested, why: [why] }]
    const use = { desired: requested, running: 0, draining: 0, hourly: [] }
    return sendReport(north, { clusters: [{ cluster, revision: 1, machines: [], needed, use }] })
  }
  const read = async () => {
    const [cloud] = listAt(await alice.call('GET', pathOf(cluster, '/history?hours=1')), 'items')
    const points = (cloud?.['points'] ?? []) as { use?: { desired: number }; why?: string }[]
    return points.map(({ use, why }) => [use?.desired, why])
  }
  await report(1, 'one job waits')
  await clock.advance(60_000)
  await report(1, 'one job waits')
  await report(3, 'more jobs wait')
  const before = [
    [1, 'worker 0 → 1: one job waits'],
    [3, 'worker 1 → 3: more jobs wait'],
  ]
  expect(await read()).toEqual(before)
  await clock.advance(20 * 60_000)
  expect(await read()).toEqual([...before, [undefined, undefined]])
  await report(3, 'more jobs wait')
  expect(await read()).toEqual([...before, [undefined, undefined], [3, undefined]])
})

test('a decision keeps its reason when its machines start in the same minute, and later ones do not inherit it', async () => {
  const { clock, alice, north, cluster } = await start()
  const report = (running: number) => {
    const needed = [{ service: 'worker', count: 2, why: ['jobs wait'] }]
    const use = { desired: 2, running, draining: 0, hourly: [] }
    return sendReport(north, { clusters: [{ cluster, revision: 1, machines: [], needed, use }] })
  }
  await report(0)
  await report(1)
  await clock.advance(60_000)
  await report(2)
  const [cloud] = listAt(await alice.call('GET', pathOf(cluster, '/history?hours=1')), 'items')
  const points = (cloud?.['points'] ?? []) as { use?: { running: number }; why?: string }[]
  expect(points.map(({ use, why }) => [use?.running, why])).toEqual([
    [1, 'worker 0 → 2: jobs wait'],
    [2, undefined],
  ])
})
