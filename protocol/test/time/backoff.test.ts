import { expect, test } from 'vitest'
import { backoffMs, withJitter } from '../../src/time/backoff.ts'

test('the delay doubles with each attempt until it reaches the maximum', () => {
  expect([0, 1, 2, 3, 4].map((attempt) => backoffMs(attempt, 100, 500))).toEqual([100, 200, 400, 500, 500])
})

test('the delay stays finite after any number of attempts', () => {
  expect(backoffMs(5000, 100, 500)).toBe(500)
  expect(backoffMs(5000, 0, 500)).toBe(0)
})

test('jitter is symmetric, and 20 % by default', () => {
  expect([0, 0.5, 0.9999].map((fraction) => withJitter(1000, fraction))).toEqual([800, 1000, 1200])
  expect([0, 0.9999].map((fraction) => withJitter(1000, fraction, 0.25))).toEqual([750, 1250])
})
