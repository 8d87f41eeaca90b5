import { HOUR_MS } from '@muster/protocol/time/units.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { afterEach, describe, expect, test } from 'vitest'
import { queryPeriodically } from '../../../../src/transport/libp2p/dialing/mdns-discovery.ts'

let ending = new AbortController()
afterEach(() => ending.abort())

/** Members on one segment. All others respond to each query, and all receive the responses. */
function segmentOf(count: number) {
  const clock = createVirtualClock(0)
  ending = new AbortController()
  let queries = 0
  let respondedAt: number | undefined
  const query = async () => {
    queries += 1
    if (count > 1) respondedAt = clock.monotonic()
  }
  for (let member = 0; member < count; member++) {
    const parts = {
      clock,
      random: createSeededRandom(member + 1),
      respondedAt: () => respondedAt,
      members: () => count - 1,
      query,
    }
    void queryPeriodically(parts, ending.signal)
  }
  return { clock, queries: () => queries, query }
}

describe('mDNS discovery', () => {
  test('repeats its query while no member responds', async () => {
    const { clock, queries } = segmentOf(1)
    await clock.advance(HOUR_MS)
    expect(queries()).toBeGreaterThan(HOUR_MS / 40_000 - 2)
    expect(queries()).toBeLessThan(HOUR_MS / 20_000 + 2)
  })

  test.each([2, 30, 500])(
    'sends one query for all %i members, and fewer the more there are, as each member answers to all',
    async (count) => {
      const { clock, queries } = segmentOf(count)
      const hours = 24
      await clock.advance(hours * HOUR_MS)
      const responsesPerHour = (queries() * (count - 1)) / hours
      expect(queries()).toBeGreaterThan(5)
      expect(responsesPerHour).toBeLessThanOrEqual(count < 100 ? 50 : 250)
    },
  )

  test('queries once more after startup, in case nobody was listening for the first responses', async () => {
    const { clock, queries, query } = segmentOf(3)
    await query()
    await clock.advance(60_000)
    expect(queries()).toBe(2)
    await clock.advance(4 * 60_000)
    expect(queries()).toBe(2)
  })

  test('ends with its signal', async () => {
    const { clock, queries } = segmentOf(2)
    ending.abort()
    await clock.advance(HOUR_MS)
    expect(queries()).toBe(0)
  })
})
