import { expect, test } from 'vitest'
import { type InstanceRecord, terminationOf } from '../../src/lifecycle/instance-record.ts'
import { evictionEvent } from '../../src/lifecycle/spot-eviction.ts'
import { sampleRecord } from './sample-record.ts'

const NOTICE = { from: 'EC2', endsAt: '2026-01-02T03:04:05.000Z' }
const evicted = {
  reason: 'evicted',
  message: 'EC2 announced its termination at 2026-01-02T03:04:05.000Z',
  code: undefined,
}
const draining = (termination: InstanceRecord['termination']) => sampleRecord({ phase: 'draining', termination })

test('the first eviction notice drains a machine, and repeating it changes nothing', () => {
  expect(evictionEvent(sampleRecord({ phase: 'joined' }), NOTICE)).toEqual({ type: 'drain', termination: evicted })
  expect(evictionEvent(draining({ ...evicted, reason: 'evicted' }), NOTICE)).toBeUndefined()
  // A machine that was draining for a scale-down must no longer be reused for a scale-up.
  expect(evictionEvent(draining(terminationOf('scale-down')), NOTICE)).toEqual({ type: 'drain', termination: evicted })
})

test('withdrawing a notice resumes only a machine that was draining because of it', () => {
  expect(evictionEvent(draining({ ...evicted, reason: 'evicted' }), null)).toEqual({ type: 'resume' })
  expect(evictionEvent(draining({ ...evicted, reason: 'evicted' }), undefined)).toBeUndefined()
  expect(evictionEvent(draining(terminationOf('scale-down')), null)).toBeUndefined()
  expect(evictionEvent(sampleRecord({ phase: 'joined' }), null)).toBeUndefined()
})

test('an eviction notice is ignored for a machine under maintenance', () => {
  expect(evictionEvent(sampleRecord({ phase: 'joined', maintenance: 'drained' }), NOTICE)).toBeUndefined()
})
