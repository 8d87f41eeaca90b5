import type { Image } from '@muster/clouds/cloud/cloud.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { memoryCloud } from '../../simulator/memory-cloud.ts'
import { createCatalogPoller } from '../../src/catalog/catalog-poller.ts'
import { DEFAULT_LIMITS } from '../../src/lifecycle/limits.ts'

test('an imported image is in the catalog within a minute', async () => {
  const { cloud } = memoryCloud()
  const clock = createVirtualClock()
  const images: Image[] = []
  const ignore = () => undefined
  const poller = createCatalogPoller({
    cloud: { ...cloud, catalog: async (signal) => ({ ...(await cloud.catalog(signal)), images: [...images] }) },
    journal: { getEntry: ignore, setEntry: ignore },
    prices: { hourly: new Map(), currency: 'EUR' },
    limits: () => DEFAULT_LIMITS,
    records: () => [],
    ...{ clock, log: silentLog, onAccount: ignore, onUnblocked: ignore, onChange: ignore },
  })
  const stop = new AbortController()
  const ended = poller.service.run({ signal: stop.signal, ready: ignore })
  onTestFinished(async () => {
    stop.abort()
    await ended
  })
  await clock.advance(1)
  images.push({ id: 'new', name: 'new', tags: [], minDiskGiB: undefined, minMemoryMiB: undefined })
  await clock.advance(60_000)
  expect(poller.current()?.images).toEqual(images)
})
