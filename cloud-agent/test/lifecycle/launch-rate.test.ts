import { expect, test } from 'vitest'
import { launchRateFor } from '../../src/lifecycle/limits.ts'

test('the launch rate grows with the clusters up to a bound, unless the owner has set it', () => {
  expect([20, 100, 400, 1000, 100_000].map((max) => launchRateFor(max).launchesPerMinute)).toEqual([
    60, 100, 300, 500, 500,
  ])
  const own = { launchesPerMinute: 10, maxConcurrentRequests: 1 }
  expect(launchRateFor(1000, own)).toEqual(own)
})
