import type { InstanceRecord } from '@muster/cloud-agent/lifecycle/instance-record.ts'
import { maxSurge } from '@muster/clusters/definition/surge.ts'
import { describe, expect, test } from 'vitest'
import { HOUR, MINUTE, SLOTS } from '../cluster/scenario.ts'
import { type BusyCluster, STEP_MS, startBusyCluster, WORKERS } from './busy-cluster.ts'

const CLOUDS = ['cern', 'torino'].map((name) => ({ name, weight: 1 }))
const countsOf = (cluster: BusyCluster) => CLOUDS.map(({ name }) => cluster.workersIn(name).length)
const madeIn = ({ cluster }: BusyCluster, cloud: string) => cluster.site(cloud).world.cloud.machines.size

/** Asserts that replacements launch first, at most a tenth of the workers move at a time, and no job is lost. */
function expectGentle(cluster: BusyCluster): void {
  expect(cluster.seen.fewest).toBe(WORKERS)
  expect(cluster.seen.moving).toBeLessThanOrEqual(WORKERS / 10)
  expect(cluster.seen.maxCount).toBeLessThanOrEqual(WORKERS + WORKERS / 10)
  expect([cluster.cluster.queue.lost, cluster.cluster.broken]).toEqual([0, []])
}

describe('workers that request a move', () => {
  test('are first replaced in another cloud, a tenth at a time, even across a head restart', async () => {
    using cluster = await startBusyCluster({}, CLOUDS)
    const requesting = cluster.workersIn('cern').slice(0, 4)
    for (const record of requesting) cluster.desired(record, {})
    await cluster.run(MINUTE / 2)
    cluster.cluster.restartHead()
    await cluster.run(100 * MINUTE)
    expect([...cluster.moved.values()].map(({ name }) => name).sort()).toEqual(
      requesting.map(({ name }) => name).sort(),
    )
    expect(countsOf(cluster)).toEqual([6, 14])
    expectGentle(cluster)
  })

  test('are replaced in their own cloud when the other one turns out to be full', async () => {
    using cluster = await startBusyCluster({}, CLOUDS)
    cluster.cluster.site('torino').world.cloud.quota = 10
    cluster.desired(cluster.workersIn('cern')[0] as InstanceRecord, {})
    await cluster.run(15 * MINUTE)
    expect([cluster.moved.size, countsOf(cluster)]).toEqual([1, [10, 10]])
    expectGentle(cluster)
  })

  test('get a replacement first even when no jobs are pending', async () => {
    using cluster = await startBusyCluster({ max: 100 }, CLOUDS, WORKERS * SLOTS)
    cluster.desired(cluster.workersIn('cern')[0] as InstanceRecord, {})
    // Without pending jobs the replacement stays idle, so the check must come before its idle timeout.
    await cluster.run(5 * MINUTE)
    expect([cluster.moved.size, countsOf(cluster)]).toEqual([1, [9, 11]])
    expectGentle(cluster)
  })

  test('cause at most three launches by repeatedly withdrawing, and leave no machine above max', async () => {
    using cluster = await startBusyCluster({}, CLOUDS)
    const [record, before] = [cluster.workersIn('cern')[0] as InstanceRecord, madeIn(cluster, 'torino')]
    for (let turn = 0; turn < 20; turn += 1) {
      cluster.desired(record, turn % 2 === 0 ? {} : undefined)
      await cluster.run(20_000)
    }
    await cluster.run(5 * MINUTE)
    expect([cluster.moved.size, countsOf(cluster), madeIn(cluster, 'torino') - before]).toEqual([0, [10, 10], 3])
  })
})

describe('workers in an expensive cloud', () => {
  test('move once they are an hour old, and none returns regardless of the weights', async () => {
    using cluster = await startBusyCluster({ moveForPrice: true }, [
      { name: 'cern', weight: 4 },
      { name: 'torino', weight: 16 },
    ])
    cluster.setPrices({ cern: 0.1, torino: 0.2 })
    const before = madeIn(cluster, 'torino')
    await cluster.run(45 * MINUTE)
    expect(countsOf(cluster)).toEqual([4, 16])
    await cluster.run(2 * HOUR)
    expect(cluster.moved.size).toBeGreaterThanOrEqual(6)
    expect(cluster.workersIn('torino')).toHaveLength(16 - cluster.moved.size)
    expect(madeIn(cluster, 'torino')).toBe(before)
    const [first] = cluster.moved.values()
    expect(first?.termination?.message).toBe(
      'it is moving for price: an hour costs 0.20 EUR in torino and 0.10 EUR in cern, 50 % less',
    )
    expectGentle(cluster)
  })

  test('stay once the cheap cloud is full', async () => {
    using cluster = await startBusyCluster({ moveForPrice: true }, CLOUDS)
    // The head uses one instance of this quota.
    cluster.cluster.site('cern').world.cloud.quota = 12
    cluster.setPrices({ cern: 0.1, torino: 0.2 })
    const before = madeIn(cluster, 'torino')
    await cluster.run(2 * HOUR)
    expect([cluster.moved.size, cluster.workersIn('torino').length, madeIn(cluster, 'torino')]).toEqual([1, 9, before])
    expectGentle(cluster)
  })
})

describe('evicted spot workers', () => {
  /** @returns the machines requested within 10 s of the notices */
  async function evictSix(cluster: BusyCluster): Promise<readonly string[]> {
    const since = cluster.cluster.clock.now()
    cluster.evict('cern', cluster.workersIn('cern').slice(0, 6))
    await cluster.run(STEP_MS + 10_000)
    const fresh = cluster.cluster.sites
      .flatMap(({ name }) => cluster.workersIn(name))
      .filter((record) => record.since > since)
    return fresh.map(({ slot, capacityType }) => `${capacityType} in ${slot.cloud}`)
  }

  test.each([
    ['in another cloud while jobs are pending', {}, CLOUDS, undefined, 'spot in torino'],
    ['in another cloud while no jobs are pending', {}, CLOUDS, WORKERS * SLOTS, 'spot in torino'],
    ['by on-demand machines with fallback', { fallback: true }, CLOUDS, undefined, 'on-demand in cern'],
    [
      'in the same cloud when the other cloud has no capacity',
      {},
      [
        { name: 'cern', weight: 1 },
        { name: 'torino', weight: 1, max: 10 },
      ],
      undefined,
      'spot in cern',
    ],
    ['in the same cloud when there is no other cloud', {}, [{ name: 'cern' }], undefined, 'spot in cern'],
  ])('are replaced %s, within 10 s as far as the surge allows', async (_, spot, clouds, jobs, replacement) => {
    using cluster = await startBusyCluster({ spot: { share: 1, ...spot } }, clouds, jobs)
    const made = () => clouds.reduce((sum, { name }) => sum + madeIn(cluster, name), 0)
    const before = made()
    expect(await evictSix(cluster)).toEqual(Array(maxSurge(WORKERS)).fill(replacement))
    await cluster.run(8 * MINUTE)
    expect([made() - before, cluster.cluster.broken]).toEqual([6, []])
  })
})
