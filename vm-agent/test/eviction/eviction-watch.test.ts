import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import type { EvictionNotice } from '@muster/vm-agent/eviction/eviction-source.ts'
import { createEvictionWatch } from '@muster/vm-agent/eviction/eviction-watch.ts'
import { expect, onTestFinished, test } from 'vitest'

/** Watches a cloud whose eviction notice is set by the test. */
function watch(isSpot = true) {
  const clock = createVirtualClock()
  const stop = new AbortController()
  const cloud: { token: EvictionNotice | undefined; isAway: boolean; reads: number } = {
    token: undefined,
    isAway: false,
    reads: 0,
  }
  const events: string[] = []
  const evictions = createEvictionWatch({
    clock,
    log: silentLog,
    source: {
      async isSpot() {
        if (cloud.isAway) throw new Error('no metadata yet')
        return isSpot
      },
      async read() {
        cloud.reads += 1
        if (cloud.isAway) throw new Error('no metadata')
        return cloud.token
      },
    },
    leave: async () => void events.push(`left at ${clock.now() - start}`),
  })
  const start = clock.now()
  evictions.onChange(() =>
    events.push(`${evictions.notice() === null ? 'no notice' : 'notice'} at ${clock.now() - start}`),
  )
  const ended = evictions.service.run({ signal: stop.signal, ready: () => undefined })
  onTestFinished(async () => {
    stop.abort()
    await ended
  })
  return { clock, cloud, events, evictions, start }
}

test('a notice is detected within 5 s, and the machine leaves its cluster once, 20 s before termination', async () => {
  const { clock, cloud, events, evictions, start } = watch()
  expect(evictions.notice()).toBeUndefined()
  await clock.advance(12_000)
  cloud.token = { from: 'EC2', endsAt: start + 132_000 }
  await clock.advance(180_000)
  expect(events).toEqual(['no notice at 0', 'notice at 15000', 'left at 115000'])
})

test('a withdrawn notice is cleared, and an unreadable one is kept', async () => {
  const { clock, cloud, events, evictions } = watch()
  await clock.advance(1_000)
  cloud.token = { from: 'EC2', endsAt: undefined }
  await clock.advance(5_000)
  cloud.isAway = true
  await clock.advance(60_000)
  expect(evictions.notice()).toEqual(cloud.token)
  Object.assign(cloud, { isAway: false, token: undefined })
  await clock.advance(5_000)
  expect([evictions.notice(), events.length]).toEqual([null, 3])
})

test('a machine that cannot be evicted is not watched, and reports nothing', async () => {
  const { clock, cloud, evictions } = watch(false)
  cloud.isAway = true
  await clock.advance(7_000)
  cloud.isAway = false
  await clock.advance(3_600_000)
  expect([evictions.notice(), cloud.reads]).toEqual([undefined, 0])
})
