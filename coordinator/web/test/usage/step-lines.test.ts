import { expect, test } from 'vitest'
import { stepPath, timeTicks, valueTicks } from '../../src/usage/step-lines.ts'

const HOUR = 3_600_000
const FROM = Date.parse('2026-01-31T12:00:00Z')

test('a line is drawn in steps, with gaps where there is no data', () => {
  const steps = [1, 2, undefined, 3].map((value, at) => ({ at, value }))
  const scale = { x: (at: number) => at * 10, y: (value: number) => value }
  expect(stepPath(steps, 4, scale)).toBe('M0 1H10V2H20M30 3H40')
})

test.each([
  [0, true, [0, 1]],
  [3, true, [0, 1, 2, 3]],
  [17, true, [0, 5, 10, 15, 20]],
  [1234, true, [0, 500, 1000, 1500]],
  [0.07, false, [0, 0.02, 0.04, 0.06, 0.08]],
])('a scale up to %d has round values', (most, isWhole, ticks) => {
  expect(valueTicks(most, isWhole)).toEqual(ticks)
})

test.each([
  [1, 4],
  [24, 4],
  [168, 7],
])('a range of %d hours has at least %d round time ticks', (hours, least) => {
  const ticks = timeTicks(FROM, FROM + hours * HOUR)
  expect(ticks.length).toBeGreaterThanOrEqual(least)
  expect(ticks.every((at) => at >= FROM && at <= FROM + hours * HOUR)).toBe(true)
})
