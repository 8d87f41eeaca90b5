import { expect, test } from 'vitest'
import {
  afterPowerCall,
  conditionOf,
  powerOff,
  powerOn,
  reboot,
  reconcilePower,
  whyStartFails,
} from '../../src/lifecycle/power.ts'
import { sampleRecord } from './sample-record.ts'

test('a start counts as failing only when its second attempt has failed, not while that is in flight', () => {
  const off = sampleRecord({ phase: 'joined', isSingleton: true, stoppedSince: 0 })
  const failedOnce = afterPowerCall(reconcilePower(off, 'stopped', 0).record, 'start', 'busy', 0)
  const { record: retrying, effects } = reconcilePower(failedOnce, 'stopped', 60_000)
  expect(effects).toEqual(['start'])
  expect([failedOnce, retrying].map(whyStartFails)).toEqual([undefined, undefined])
  expect(whyStartFails(afterPowerCall(retrying, 'start', undefined, 61_000))).toBeUndefined()

  const failedTwice = afterPowerCall(retrying, 'start', 'no quota', 61_000)
  const retryingAgain = reconcilePower(failedTwice, 'stopped', 600_000).record
  expect([failedTwice, retryingAgain].map(whyStartFails)).toEqual(['no quota', 'no quota'])
  expect([failedOnce, failedTwice].map((one) => conditionOf(one, 0, 61_000)?.message)).toEqual([undefined, 'no quota'])
})

test.each(['allowance', 'cloud-owner'] as const)('a guest cannot start a machine that is stopped for %s', (reason) => {
  const stopped = sampleRecord({ phase: 'joined', stop: { reason, since: 0 } })
  const restarted = powerOn(powerOff(stopped, 'owner', 1).record, 'owner', 2).record
  expect(reboot(restarted, 3, 3).record.stop).toEqual(stopped.stop)
})

test('one request reboots a machine once', () => {
  const rebooted = { ...reboot(sampleRecord({ phase: 'joined' }), 5, 5).record, power: undefined }
  expect(reboot(rebooted, 5, 60_000)).toEqual({ record: rebooted, effects: [] })
})

test.each([
  ['owner', 'asleep', 'owner'],
  ['allowance', 'cloud-owner', 'cloud-owner'],
] as const)('a machine that is stopped for %s and then for %s stays stopped for %s', (first, second, reason) => {
  const stopped = sampleRecord({ phase: 'joined', stop: { reason: first, since: 0 } })
  expect(powerOff(stopped, second, 1).record.stop?.reason).toBe(reason)
})
