import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { afterEach, describe, expect, test } from 'vitest'
import { queryPeriodically } from '../../../src/transport/libp2p/mdns-discovery.ts'

const HOUR_MS = 3_600_000

let ending = new AbortController()
afterEach(() => ending.abort())

/** Members of one segment; each question is answered by all others, and all hear the answers. */
function segmentOf(count: number) {
  const clock = createVirtualClock(0)
  ending = new AbortController()
  let questions = 0
  let answeredAt: number | undefined
  const ask = async () => {
    questions += 1
    if (count > 1) answeredAt = clock.monotonic()
  }
  for (let member = 0; member < count; member++) {
    const parts = {
      clock,
      random: createSeededRandom(member + 1),
      answeredAt: () => answeredAt,
      members: () => count - 1,
      ask,
    }
    void queryPeriodically(parts, ending.signal)
  }
  return { clock, questions: () => questions, ask }
}

describe('mDNS discovery', () => {
  test('repeats its query while no member answers', async () => {
    const { clock, questions } = segmentOf(1)
    await clock.advance(HOUR_MS)
    expect(questions()).toBeGreaterThan(HOUR_MS / 40_000 - 2)
    expect(questions()).toBeLessThan(HOUR_MS / 20_000 + 2)
  })

  test.each([2, 30, 500])(
    'sends one query for all %i members, and fewer the more there are, as each member answers to all',
    async (count) => {
      const { clock, questions } = segmentOf(count)
      const hours = 24
      await clock.advance(hours * HOUR_MS)
      const answersPerHour = (questions() * (count - 1)) / hours
      expect(questions()).toBeGreaterThan(5)
      expect(answersPerHour).toBeLessThanOrEqual(count < 100 ? 50 : 250)
    },
  )

  test('asks once more after its start, when nobody may have listened to the answers yet', async () => {
    const { clock, questions, ask } = segmentOf(3)
    await ask()
    await clock.advance(60_000)
    expect(questions()).toBe(2)
    await clock.advance(4 * 60_000)
    expect(questions()).toBe(2)
  })

  test('ends with its signal', async () => {
    const { clock, questions } = segmentOf(2)
    ending.abort()
    await clock.advance(HOUR_MS)
    expect(questions()).toBe(0)
  })
})
