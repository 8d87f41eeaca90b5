import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createGuestRateLimit } from '../../src/access/guest-rate-limit.ts'

test("a guest's clusters share one rate limit, which affects neither other guests nor the owner", () => {
  const guests: Readonly<Record<string, string>> = { first: 'alice', second: 'alice', third: 'carol' }
  const mayPass = createGuestRateLimit(createVirtualClock(), { perSecond: 1, burst: 2 }, (cluster) => guests[cluster])
  expect(['first', 'second', 'first', 'third'].map(mayPass)).toEqual([true, true, false, true])
  expect(['own', 'own', 'own'].map(mayPass)).toEqual([true, true, true])
})
