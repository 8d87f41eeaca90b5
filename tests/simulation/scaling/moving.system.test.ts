import type { Place } from '@muster/cloud-agent/places/place.ts'
import { describe, expect, test } from 'vitest'
import { HOUR, MINUTE, SLOTS } from '../cluster/scenario.ts'
import { type BusyCluster, STEP_MS, startBusyCluster, WORKERS } from './busy-cluster.ts'

const CLOUDS = [{ name: 'cern' }, { name: 'torino' }]
const countsOf = (farm: BusyCluster) => CLOUDS.map(({ name }) => farm.workersIn(name).length)
const madeIn = ({ cluster }: BusyCluster, cloud: string) => cluster.site(cloud).world.cloud.machines.size

/** Replacement first, a tenth at a time, and no job is harmed. */
function expectGentle(farm: BusyCluster): void {
  expect(farm.seen.fewest).toBe(WORKERS)
  expect(farm.seen.moving).toBeLessThanOrEqual(WORKERS / 10)
  expect(farm.seen.most).toBeLessThanOrEqual(WORKERS + WORKERS / 10)
  expect([farm.cluster.queue.lost, farm.cluster.broken]).toEqual([0, []])
}

describe('workers that ask to be moved', () => {
  test('are replaced in another cloud first, a tenth at a time, also over a restart of the head', async () => {
    using farm = await startBusyCluster({}, CLOUDS)
    const asking = farm.workersIn('cern').slice(0, 4)
    for (const place of asking) farm.wish(place, {})
    await farm.run(MINUTE / 2)
    farm.cluster.restartHead()
    await farm.run(100 * MINUTE)
    expect([...farm.moved.values()].map(({ name }) => name).sort()).toEqual(asking.map(({ name }) => name).sort())
    expect(countsOf(farm)).toEqual([6, 14])
    expectGentle(farm)
  })

  test('are replaced in their own cloud when the other one turns out to be full', async () => {
    using farm = await startBusyCluster({}, CLOUDS)
    farm.cluster.site('torino').world.cloud.quota = 10
    farm.wish(farm.workersIn('cern')[0] as Place, {})
    await farm.run(15 * MINUTE)
    expect([farm.moved.size, countsOf(farm)]).toEqual([1, [10, 10]])
    expectGentle(farm)
  })

  test('get a replacement first while no job waits, too', async () => {
    using farm = await startBusyCluster({ max: 100 }, CLOUDS, WORKERS * SLOTS)
    farm.wish(farm.workersIn('cern')[0] as Place, {})
    await farm.run(7 * MINUTE)
    expect([farm.moved.size, countsOf(farm)]).toEqual([1, [9, 11]])
    expectGentle(farm)
  })

  test('cause three boots at most by changing their mind, and leave no machine above max', async () => {
    using farm = await startBusyCluster({}, CLOUDS)
    const [place, before] = [farm.workersIn('cern')[0] as Place, madeIn(farm, 'torino')]
    for (let turn = 0; turn < 20; turn += 1) {
      farm.wish(place, turn % 2 === 0 ? {} : undefined)
      await farm.run(20_000)
    }
    await farm.run(5 * MINUTE)
    expect([farm.moved.size, countsOf(farm), madeIn(farm, 'torino') - before]).toEqual([0, [10, 10], 3])
  })
})

describe('workers in a dear cloud', () => {
  test('move once they are an hour old, and none comes back whatever the weights say', async () => {
    using farm = await startBusyCluster({ moveForPrice: true }, [
      { name: 'cern', weight: 4 },
      { name: 'torino', weight: 16 },
    ])
    farm.setPrices({ cern: 0.1, torino: 0.2 })
    const before = madeIn(farm, 'torino')
    await farm.run(45 * MINUTE)
    expect(countsOf(farm)).toEqual([4, 16])
    await farm.run(2 * HOUR)
    expect(farm.moved.size).toBeGreaterThanOrEqual(6)
    expect(farm.workersIn('torino')).toHaveLength(16 - farm.moved.size)
    expect(madeIn(farm, 'torino')).toBe(before)
    const [first] = farm.moved.values()
    expect(first?.ending?.words).toBe(
      'it moves for price: an hour costs 0.2000 EUR in torino and 0.1000 EUR in cern, 50 % less',
    )
    expectGentle(farm)
  })

  test('stay once the cheap cloud is full', async () => {
    using farm = await startBusyCluster({ moveForPrice: true }, CLOUDS)
    // One of them is the head.
    farm.cluster.site('cern').world.cloud.quota = 12
    farm.setPrices({ cern: 0.1, torino: 0.2 })
    const before = madeIn(farm, 'torino')
    await farm.run(2 * HOUR)
    expect([farm.moved.size, farm.workersIn('torino').length, madeIn(farm, 'torino')]).toEqual([1, 9, before])
    expectGentle(farm)
  })
})

describe('evicted spot workers', () => {
  /** @returns the machines that were asked for within 10 s of the notices */
  async function evictSix(farm: BusyCluster): Promise<readonly string[]> {
    const since = farm.cluster.clock.now()
    farm.evict('cern', farm.workersIn('cern').slice(0, 6))
    await farm.run(STEP_MS + 10_000)
    const fresh = farm.cluster.sites.flatMap(({ name }) => farm.workersIn(name)).filter((place) => place.since > since)
    return fresh.map(({ slot, market }) => `${market} in ${slot.cloud}`)
  }

  test.each([
    ['in another cloud while jobs wait', {}, CLOUDS, undefined, 'spot in torino'],
    ['in another cloud while none waits', {}, CLOUDS, WORKERS * SLOTS, 'spot in torino'],
    ['by ordinary machines with a fallback', { fallback: true }, CLOUDS, undefined, 'ordinary in cern'],
    [
      'where they are when the other cloud has no room',
      {},
      [{ name: 'cern' }, { name: 'torino', max: 10 }],
      undefined,
      'spot in cern',
    ],
    ['where they are without another cloud', {}, [{ name: 'cern' }], undefined, 'spot in cern'],
  ])('are replaced within 10 s %s', async (_, spot, clouds, jobs, replacement) => {
    using farm = await startBusyCluster({ spot: { share: 1, ...spot } }, clouds, jobs)
    const made = () => clouds.reduce((sum, { name }) => sum + madeIn(farm, name), 0)
    const before = made()
    expect(await evictSix(farm)).toEqual(Array(6).fill(replacement))
    await farm.run(8 * MINUTE)
    expect([made() - before, farm.cluster.broken]).toEqual([6, []])
  })
})
