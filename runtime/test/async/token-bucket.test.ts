import { expect, test } from 'vitest'
import { createPace } from '../../src/async/token-bucket.ts'
import { createVirtualClock } from '../virtual-clock.ts'

test('calls that gave up do not delay later ones', async () => {
  const clock = createVirtualClock()
  const pace = createPace(clock, { burst: 1, perSecond: 1 })
  await Promise.allSettled(Array.from({ length: 10 }, () => pace(AbortSignal.abort())))
  const passedAt = pace(new AbortController().signal).then(clock.monotonic)
  await clock.advance(60_000)
  expect(await passedAt).toBe(1000)
})
