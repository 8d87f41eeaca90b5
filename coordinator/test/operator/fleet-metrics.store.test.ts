import { expect, test } from 'vitest'
import { createTestApp, type TestApp } from '../test-app.ts'
import { createCluster, workers } from '../test-cloud.ts'
import { createTestFleet } from '../test-fleet.ts'
import { exchange, statusBody } from '../test-pairing.ts'
import { BUNDLE, deploy } from '../test-signing.ts'

/** The samples whose name matches, without the prefix and the labels that identify a cluster or cloud. */
async function samples({ app }: TestApp, names: string): Promise<string[]> {
  const lines = (await app.renderMetrics()).match(new RegExp(`(?<=^muster_)(${names})\\b.*`, 'gm')) ?? []
  return lines.map((line) => line.replaceAll(/(cluster|cloud|owner)="\w+",?/g, ''))
}

test('launches and applies count once, even if a report is repeated, and every replica has the same counts', async () => {
  const { testApp, machine, report } = await createTestFleet()
  const joined = (state: string, version = 1) => ({ phase: 'joined', context: { name: 'base', version, state } })
  await report([joined('applying'), { phase: 'deleting' }])
  await report([joined('failed'), { generation: 1 }])
  await report([joined('configured', 2), { ...joined('configured', 2), generation: 1 }])
  await report([joined('configured', 2)])
  await report([joined('configured', 2)])
  const lastApply = {
    finishedAt: '2026-11-22T12:00:00Z',
    outcome: 'partial',
    changes: 1,
    warnings: 0,
    notDone: 1,
    durationMs: 900,
  }
  for (const state of ['partial', 'applying']) await exchange(machine, { status: statusBody({ state, lastApply }) })

  for (const replica of [testApp, await createTestApp({ folder: testApp.folder })]) {
    expect(await samples(replica, 'launches_total|applies_total')).toEqual([
      'launches_total{outcome="joined"} 2',
      'launches_total{outcome="aborted"} 1',
      'applies_total{kind="cluster",outcome="configured"} 2',
      'applies_total{kind="cluster",outcome="partial"} 0',
      'applies_total{kind="cluster",outcome="failed"} 1',
      'applies_total{kind="paired",outcome="configured"} 0',
      'applies_total{kind="paired",outcome="partial"} 1',
      'applies_total{kind="paired",outcome="failed"} 0',
    ])
  }
})

test('costs add up across clouds, the queue counts once, and current values vanish while an agent is silent', async () => {
  const { testApp, report } = await createTestFleet()
  const names = 'cluster_(stale|queue_\\w+|\\w+_cost|budget_used_ratio)'
  const spent = ['cluster_month_cost{currency="EUR"} 40', 'cluster_budget_used_ratio{} 0.4']
  expect(await samples(testApp, names)).toEqual([
    'cluster_stale{} 0',
    'cluster_queue_jobs{state="running"} 3',
    'cluster_queue_jobs{state="pending"} 28',
    'cluster_queue_demand_machines{} 7',
    'cluster_hourly_cost{currency="EUR"} 0.5',
    ...spent,
  ])
  await testApp.clock.advance(120_000)
  await report([{}])
  expect(await samples(testApp, `${names}|cluster_machines`)).toEqual(['cluster_stale{} 1', ...spent])
  expect((await samples(testApp, 'cloud_\\w+|paired_machines')).sort()).toEqual([
    'cloud_problems{} 0',
    'cloud_up{} 0',
    'cloud_up{} 1',
    'paired_machines{state="offline"} 1',
  ])
})

test('job counts vanish when the queue stops reporting', async () => {
  const { testApp, north, south, report } = await createTestFleet()
  for (const cloud of [north, south]) await report([{}], cloud, '2026-11-22T11:50:00Z')
  expect(await samples(testApp, 'cluster_queue_jobs')).toEqual([])
})

test('clusters and clouds beyond the limit are only counted', async () => {
  const { testApp, alice, north } = await createTestFleet({ limits: { monitoredResources: 1 } })
  await testApp.clock.advance(1)
  const newer = await createCluster(alice, [north], 'newer')
  await deploy(alice, newer, { machines: [workers(1)], bundle: BUNDLE })
  expect(await testApp.app.renderMetrics()).not.toContain(newer)
  expect(await samples(testApp, 'omitted_resources|cloud_up')).toEqual([
    'omitted_resources{kind="cloud"} 1',
    'omitted_resources{kind="cluster"} 1',
    'cloud_up{} 1',
  ])
})

test('without its store, a replica reports the failure and no old values', async () => {
  const { testApp } = await createTestFleet()
  expect(await samples(testApp, 'coordinator_check_ok')).toContain('coordinator_check_ok{check="store"} 1')
  await testApp.store.close()
  expect(await samples(testApp, 'coordinator_check_ok')).toContain('coordinator_check_ok{check="store"} 0')
  expect(await samples(testApp, 'cluster_\\w+|launches_total')).toEqual([])
})
