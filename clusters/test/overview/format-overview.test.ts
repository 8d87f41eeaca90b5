import { expect, test } from 'vitest'
import { formatMonth } from '../../src/overview/format-overview.ts'

const EUROS = [{ amount: 5, currency: 'EUR' }]

test.each([
  ['5.00 EUR', EUROS, 0],
  ['5.00 EUR + 1 core-hour', EUROS, 3600],
  ['2 core-hours', [], 7200],
])("a month's costs name the hours without a price: %s", (expected, money, unpricedSeconds) => {
  expect(formatMonth({ month: { money, seconds: 7200, unpricedSeconds }, now: { prices: [], unpriced: 0 } })).toBe(
    expected,
  )
})
