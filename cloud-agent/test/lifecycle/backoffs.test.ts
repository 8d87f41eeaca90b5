import { expect, test } from 'vitest'
import {
  type Backoffs,
  backOffAfter,
  backoffOf,
  clearAfterCreate,
  clearOperatorBackoffs,
  type LaunchKey,
} from '../../src/lifecycle/backoffs.ts'

test.each([
  ['not-admitted', false],
  ['unavailable', true],
] as const)('after "%s", another cluster\'s machines also back off: %s', (code, isWaiting) => {
  const failed = { service: 'a/worker', flavor: 'small' }
  const backoffs = backOffAfter(new Map(), { ...failed, code, message: '' }, 0, 0.5)
  expect(backoffOf(backoffs, failed, new Set(), 1)).toBeDefined()
  expect(backoffOf(backoffs, { ...failed, service: 'b/worker' }, new Set(), 1) !== undefined).toBe(isWaiting)
})

test('operator action clears the backoffs that need an operator, but not those that wait for the cloud', () => {
  const launchKey = { service: 'a/worker', flavor: 'small', message: '' }
  const codes = ['auth', 'quota', 'invalid', 'not-joined', 'capacity', 'throttled'] as const
  const left = codes.filter(
    (code) => clearOperatorBackoffs(backOffAfter(new Map(), { ...launchKey, code }, 0, 0.5)).size > 0,
  )
  expect(left).toEqual(['capacity', 'throttled'])
})

test('spot and on-demand machines back off independently', () => {
  const [ordinary, spot] = [false, true].map((isSpot) => ({ service: 'a/worker', flavor: 'small', isSpot })) as [
    LaunchKey,
    LaunchKey,
  ]
  for (const code of ['capacity', 'quota'] as const) {
    for (const [refused, other] of [
      [ordinary, spot],
      [spot, ordinary],
    ] as const) {
      const backoffs = backOffAfter(new Map(), { ...refused, code, message: '' }, 0, 0.5)
      expect(backoffOf(backoffs, refused, new Set(), 1)).toBeDefined()
      expect(backoffOf(backoffs, other, new Set(), 1)).toBeUndefined()
      expect(clearAfterCreate(backoffs, refused, 1).size).toBe(0)
    }
  }
})

const WORKER = { service: 'a/worker', flavor: 'small' }
const FULL = { ...WORKER, code: 'quota', message: '' } as const

test('an account that may not use spot machines still launches on-demand ones', () => {
  const spot = { ...WORKER, isSpot: true }
  const backoffs = backOffAfter(new Map(), { ...spot, code: 'denied', message: '' }, 0, 0.5)
  expect([spot, WORKER].map((key) => backoffOf(backoffs, key, new Set(), 1)?.scope)).toEqual(['spot small', undefined])
})

test('concurrent failures count as one, and the backoff doubles when the next attempt fails', () => {
  const after = (...times: readonly number[]) =>
    times.reduce((backoffs, now) => backOffAfter(backoffs, FULL, now, 0.5), new Map() as Backoffs).get('quota')?.until
  expect(after(0, 0, 200, 900)).toBe(180_000)
  expect(after(0, 0, 180_000)).toBe(180_000 + 360_000)
})

test('a machine requested before the quota was exhausted does not clear the backoff', () => {
  const full = backOffAfter(new Map(), FULL, 5_000, 0.5)
  expect([4_000, 5_000, 5_001].map((requestedAt) => clearAfterCreate(full, WORKER, requestedAt).size)).toEqual([
    1, 1, 0,
  ])
  const down = backOffAfter(new Map(), { ...FULL, code: 'unavailable' }, 5_000, 0.5)
  expect(clearAfterCreate(down, WORKER, 4_000).size).toBe(0)
})
