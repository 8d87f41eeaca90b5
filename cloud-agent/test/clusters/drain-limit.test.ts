import { SILENT_DRAIN_MS, whyDrainIsOver } from '@muster/cloud-agent/clusters/drain-limit.ts'
import { expect, test } from 'vitest'
import { samplePlace } from '../places/sample-place.ts'

const PLACE = samplePlace({ phase: 'draining', since: 1000 })
const HOUR = 3_600_000
const after = (ms: number) => ({ heardAt: ms, now: 1000 + ms })

test.each([
  ['was told a moment ago', { now: 2000 }, undefined],
  ['never spoke', { now: 1000 + SILENT_DRAIN_MS }, 'it has not answered for 10 min while it drained'],
  ['could not speak, since the agent was away', { agentSince: 5000, now: 1000 + SILENT_DRAIN_MS }, undefined],
  ['still works, and says so', after(23 * HOUR), undefined],
  ['works for more than a day', after(24 * HOUR), 'it has not finished its work within 24 h'],
  ['has three days for its work', { ...after(71 * HOUR), service: { drainSeconds: 72 * 3600 } }, undefined],
  [
    'has an hour for it',
    { ...after(HOUR), service: { drainSeconds: 3600 } },
    'it has not finished its work within 60 min',
  ],
])('a machine that %s', (_, some, why) => {
  const facts = { service: undefined, heardAt: undefined, agentSince: 0, ...some }
  expect(whyDrainIsOver(PLACE, facts)?.split(';')[0]).toBe(why)
  expect(whyDrainIsOver({ ...PLACE, phase: 'joined' }, facts)).toBeUndefined()
})
