import { createVirtualClock, type VirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { describe, expect, test } from 'vitest'
import { createKeepAlive, type KeepAlive } from '../../../../src/transport/libp2p/sessions/keep-alive.ts'

interface Watched {
  readonly keepAlive: KeepAlive
  readonly requested: number[]
  /** When the peer was declared gone, in monotonic milliseconds. */
  goneAt(): number | undefined
}

/** Watches one end of a connection, whose peer may or may not respond. */
function watch(clock: VirtualClock, seed: number, response: (number: number) => void): Watched {
  const requested: number[] = []
  let goneAt: number | undefined
  const keepAlive = createKeepAlive({
    clock,
    random: createSeededRandom(seed),
    ping(number) {
      requested.push(clock.monotonic())
      response(number)
    },
  })
  void keepAlive.run(new AbortController().signal).then(() => {
    goneAt = clock.monotonic()
  })
  return { keepAlive, requested, goneAt: () => goneAt }
}

describe('a silent peer', () => {
  test('is disconnected within 15 seconds of its last sign of life', async () => {
    for (const silentFrom of [0, 1_000, 14_000, 61_000, 99_999]) {
      const clock = createVirtualClock()
      const one: Watched = watch(clock, 1, (number) => {
        if (clock.monotonic() >= silentFrom) return
        void clock.sleep(20).then(() => {
          one.keepAlive.seen()
          one.keepAlive.ponged(number)
        })
      })
      await clock.advance(silentFrom + 15_100)
      expect(one.goneAt(), `silent from ${silentFrom}`).toBeLessThanOrEqual(silentFrom + 15_020)
    }
  })

  test('that responds is pinged by one end at a time, and both ends know the round-trip time', async () => {
    const clock = createVirtualClock()
    const ends: Watched[] = []
    const cross = (to: number) => (number: number) => {
      void clock.sleep(15).then(async () => {
        ends[to]?.keepAlive.seen()
        await clock.sleep(15)
        ends[1 - to]?.keepAlive.seen()
        ends[1 - to]?.keepAlive.ponged(number)
      })
    }
    ends.push(watch(clock, 1, cross(1)), watch(clock, 2, cross(0)))
    await clock.advance(600_000)
    expect(ends.map((end) => end.goneAt())).toEqual([undefined, undefined])
    for (const { keepAlive } of ends) expect(keepAlive.silentMs()).toBeLessThan(15_000)
    expect(ends.map((end) => end.keepAlive.rttMs())).toEqual([30, 30])
    const total = ends.reduce((sum, { requested }) => sum + requested.length, 0)
    expect(total).toBeGreaterThan(50)
    expect(total).toBeLessThan(90)
  })

  test('has more time to respond on a slow connection, and is disconnected there within 24 seconds', async () => {
    const silentFrom = 100_000
    const clock = createVirtualClock()
    const one: Watched = watch(clock, 1, (number) => {
      if (clock.monotonic() >= silentFrom) return
      void clock.sleep(5_000).then(() => {
        one.keepAlive.seen()
        one.keepAlive.ponged(number)
      })
    })
    await clock.advance(silentFrom)
    expect(one.goneAt()).toBeUndefined()
    expect(one.keepAlive.rttMs()).toBe(5_000)
    await clock.advance(5_000 + 24_000)
    expect(one.goneAt()).toBeLessThanOrEqual(silentFrom + 5_000 + 24_000)
  })

  test('is measured by a late response, while other frames arrive in time', async () => {
    const clock = createVirtualClock()
    let responseMs = 30
    const one: Watched = watch(clock, 1, (number) => {
      void clock.sleep(responseMs).then(() => one.keepAlive.ponged(number))
      void clock.sleep(10).then(() => one.keepAlive.seen())
    })
    await clock.advance(20_000)
    expect(one.keepAlive.rttMs()).toBe(30)
    responseMs = 4_000
    await clock.advance(200_000)
    expect(one.goneAt()).toBeUndefined()
    expect(one.keepAlive.rttMs()).toBeGreaterThan(1_000)
  })
})
