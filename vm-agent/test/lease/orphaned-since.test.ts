import { expect, test } from 'vitest'
import { orphanedSince, type Standing } from '../../src/lease/orphaned-since.ts'

const DAY = 24 * 60 * 60_000
const NOW = { wall: 100 * DAY, monotonic: 5_000 }
const lapsed = (role: 'worker' | 'fixed' | 'demand-owner', days: number): Standing => ({
  isMember: false,
  membership: { role, expiresAt: NOW.wall - days * DAY },
  isBusy: false,
})

test.each<[string, Standing, boolean]>([
  ['a member', { ...lapsed('worker', 9), isMember: true }, false],
  ['a worker without its cluster and without work', lapsed('worker', 0), true],
  ['a worker that still works', { ...lapsed('worker', 30), isBusy: true }, false],
  ['a server that may be renewed', lapsed('fixed', 6.9), false],
  ['a server that nobody renews any more, whatever its load is', { ...lapsed('fixed', 7), isBusy: true }, true],
  ['a head with its queue', lapsed('demand-owner', 6.9), false],
  ['a machine that never joined', { isMember: false, membership: undefined, isBusy: false }, true],
])('%s is orphaned: %s', (_, standing, expected) => {
  expect(orphanedSince(undefined, standing, NOW)).toBe(expected ? NOW.monotonic : undefined)
  expect(orphanedSince(7, standing, NOW)).toBe(expected ? 7 : undefined)
})
