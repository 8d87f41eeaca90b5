import { expect, test } from 'vitest'
import { bootTimeoutMs, quantileOf } from '../../src/autoscaler/boot-timeout.ts'

const MINUTE = 60_000
const boots = (count: number, minutes: number) => Array.from({ length: count }, () => minutes * MINUTE)

test.each([
  { seen: 'no boots', all: [], minutes: 15 },
  { seen: 'fast boots', all: boots(50, 1), minutes: 15 },
  { seen: 'one slow boot', all: boots(1, 12), minutes: 36 },
  { seen: 'a few slow boots among fast ones', all: [...boots(4, 40), ...boots(46, 4)], minutes: 15 },
  { seen: 'one slow boot in ten', all: [...boots(5, 40), ...boots(45, 4)], minutes: 120 },
])('after $seen, a machine has $minutes minutes to join', ({ all, minutes }) => {
  expect(bootTimeoutMs(all)).toBe(minutes * MINUTE)
})

test('a quantile is one of the values, sorted numerically', () => {
  expect([0, 0.5, 0.95].map((part) => quantileOf([100, 9, 20], part))).toEqual([9, 20, 100])
  expect(quantileOf([], 0.5)).toBeUndefined()
})
