import { expect, test } from 'vitest'
import { DRAIN_HEARTBEAT_TIMEOUT_MS, whyDrainTimedOut } from '../../src/health/drain-timeout.ts'
import { terminationOf } from '../../src/lifecycle/instance-record.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'

const RECORD = sampleRecord({ phase: 'draining', since: 1000 })
const HOUR = 3_600_000
const after = (ms: number) => ({ lastSeenAt: ms, now: 1000 + ms })

test.each([
  ['has just started draining', { now: 2000 }, undefined],
  [
    'never sent a heartbeat',
    { now: 1000 + DRAIN_HEARTBEAT_TIMEOUT_MS },
    'it was unreachable for 10 min while draining',
  ],
  [
    'could not send a heartbeat because the agent was down',
    { agentStartedAt: 5000, now: 1000 + DRAIN_HEARTBEAT_TIMEOUT_MS },
    undefined,
  ],
  ['is still busy and sends heartbeats', after(23 * HOUR), undefined],
  ['is busy for more than a day', after(2400 * HOUR), undefined],
  ['is silent, but has a job in the queue', { now: HOUR, isInUse: true }, undefined],
  ['has a drain timeout of three days', { ...after(71 * HOUR), service: { drainSeconds: 72 * 3600 } }, undefined],
  [
    'has a drain timeout of one hour',
    { ...after(HOUR), service: { drainSeconds: 3600 } },
    'it did not finish draining within 60 min',
  ],
])('drain timeout of a machine that %s', (_, some, why) => {
  const inputs = { service: undefined, lastSeenAt: undefined, agentStartedAt: 0, isInUse: false, ...some }
  expect(whyDrainTimedOut(RECORD, inputs)?.split(';')[0]).toBe(why)
  expect(whyDrainTimedOut({ ...RECORD, phase: 'joined' }, inputs)).toBeUndefined()
})

test('jobs get a day from when a drain is forced', () => {
  const record = { ...RECORD, termination: { ...terminationOf('scale-down'), forcedAt: 100 * HOUR } }
  const inputs = { service: undefined, agentStartedAt: 0, isInUse: true }
  expect(whyDrainTimedOut(record, { ...inputs, ...after(123 * HOUR) })).toBeUndefined()
  expect(whyDrainTimedOut(record, { ...inputs, ...after(124 * HOUR) })).toContain('did not finish')
})
