import { expect, test } from 'vitest'
import { initialRangeHours } from '../../src/usage/initial-range.ts'

test('a graph starts with the one-hour range if that shows everything, and never with more than a day', () => {
  const after = (minutes: number) => initialRangeHours(new Date(0).toISOString(), minutes * 60_000)
  expect([-2, 5, 60, 61, 10_000].map(after)).toEqual([1, 1, 1, 24, 24])
})
