import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createLeaseService, type LeaseDeps } from '../../src/lease/lease-service.ts'
import { ORPHAN_TIMEOUT_MS } from '../../src/lease/orphaned-since.ts'

/** Returns how often a worker has powered itself off after this long. By default, it is idle and no longer a member. */
async function powerOffsAfter(
  ms: number,
  { phase = 'expired', isFromCloudAgent = true, isBusy = false } = {},
): Promise<number> {
  const clock = createVirtualClock()
  const mesh = { phase: () => ({ phase }), membership: () => ({ role: 'worker', expiresAt: 0 }) }
  let count = 0
  const service = createLeaseService({
    clock,
    log: silentLog,
    membership: { mesh: () => mesh } as unknown as LeaseDeps['membership'],
    isFromCloudAgent: async () => isFromCloudAgent,
    hasWorked: async () => isBusy,
    async powerOff() {
      count += 1
    },
  })
  const stop = new AbortController()
  const running = service.run({ signal: stop.signal, ready: () => undefined })
  await clock.advance(ms)
  stop.abort()
  await running
  return count
}

test('an orphaned, idle worker powers itself off after the timeout', async () => {
  expect([await powerOffsAfter(0.9 * ORPHAN_TIMEOUT_MS), await powerOffsAfter(1.1 * ORPHAN_TIMEOUT_MS)]).toEqual([0, 1])
})

test.each([{ phase: 'member' }, { isFromCloudAgent: false }, { isBusy: true }])(
  'a machine with %j never does',
  async (situation) => {
    expect(await powerOffsAfter(1.1 * ORPHAN_TIMEOUT_MS, situation)).toBe(0)
  },
)
