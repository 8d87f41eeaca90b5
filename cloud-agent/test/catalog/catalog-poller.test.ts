import type { Image } from '@muster/clouds/cloud/cloud.ts'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { memoryCloud } from '../../simulator/memory-cloud.ts'
import { createCatalogPoller } from '../../src/catalog/catalog-poller.ts'
import type { InstanceRecord } from '../../src/lifecycle/instance-record.ts'
import { NO_LIMIT } from '../../src/lifecycle/limits.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'

const POLL_MS = 500

interface World {
  images: Image[]
  records: InstanceRecord[]
  /** How many more instances the cloud allows. */
  quota: number | undefined
  isThrottled: boolean
  polls: number
}

/** Starts a poller, and waits for the end of its first poll. */
async function startPoller(change: Partial<World> = {}) {
  const { cloud } = memoryCloud()
  const clock = createVirtualClock()
  const world: World = { images: [], records: [], quota: 0, isThrottled: false, polls: 0, ...change }
  const catalog = async (signal: AbortSignal) => {
    world.polls += 1
    if (world.isThrottled) throw new CloudError('throttled', 'too many requests')
    const quota = { instances: world.quota, cpus: undefined, memoryMiB: undefined }
    await clock.sleep(POLL_MS, signal)
    return { ...(await cloud.catalog(signal)), images: [...world.images], quota }
  }
  const ignore = () => undefined
  const poller = createCatalogPoller({
    cloud: { ...cloud, catalog },
    journal: { getEntry: ignore, setEntry: ignore },
    prices: { hourly: new Map(), currency: 'EUR' },
    limits: () => NO_LIMIT,
    records: () => world.records,
    ...{ clock, log: silentLog, onAccount: ignore, onUnblocked: ignore, onChange: ignore },
  })
  const stop = new AbortController()
  const ended = poller.service.run({ signal: stop.signal, ready: ignore })
  onTestFinished(async () => {
    stop.abort()
    await ended
  })
  await clock.advance(POLL_MS)
  const finishDeletion = () => {
    world.records.pop()
    if (world.quota !== undefined) world.quota += 1
    poller.refreshAfterDeletion()
  }
  return { clock, world, poller, finishDeletion }
}

test('an imported image is in the catalog within a minute', async () => {
  const { clock, world, poller } = await startPoller()
  world.images.push({ id: 'new', name: 'new', tags: [], minDiskGiB: undefined, minMemoryMiB: undefined })
  await clock.advance(60_000)
  expect(poller.current()?.images).toEqual(world.images)
})

test.for([0, 2000, 10_000, 45_000])('quota that is freed %i ms after a poll is known within seconds', async (ms) => {
  const { clock, poller, finishDeletion } = await startPoller()
  await clock.advance(ms)
  finishDeletion()
  await clock.advance(4000)
  expect(poller.current()?.quota.instances).toBe(1)
})

test('quota that is freed during a poll is known within seconds', async () => {
  const { clock, world, poller, finishDeletion } = await startPoller()
  await clock.advance(60_000 - POLL_MS / 2)
  expect(world.polls).toBe(2)
  finishDeletion()
  await clock.advance(4000)
  expect(poller.current()?.quota.instances).toBe(1)
})

test('deleting a cluster costs one poll, after its last machine', async () => {
  const records = [0, 1, 2, 3].map((slot) => sampleRecord({ slot: { slot }, phase: 'deleting' }))
  const { clock, world, poller, finishDeletion } = await startPoller({ records })
  while (world.records.length > 0) {
    finishDeletion()
    await clock.advance(5000)
  }
  expect([world.polls, poller.current()?.quota.instances]).toEqual([2, 4])
})

test('deletions cause no extra polls in a cloud that reports no quota', async () => {
  const { clock, world, finishDeletion } = await startPoller({ quota: undefined })
  finishDeletion()
  await clock.advance(29_000)
  expect(world.polls).toBe(1)
})

test('deletions cause no extra polls while the cloud throttles', async () => {
  const { clock, world, finishDeletion } = await startPoller()
  world.isThrottled = true
  for (let second = 0; second < 30; second += 1) {
    finishDeletion()
    await clock.advance(1000)
  }
  expect(world.polls).toBe(2)
})
