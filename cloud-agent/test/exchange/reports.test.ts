import { troubleOf } from '@muster/cloud-agent/exchange/cloud-trouble.ts'
import { clusterReport } from '@muster/cloud-agent/exchange/cluster-report.ts'
import { eventOfChange, eventOfWord } from '@muster/cloud-agent/exchange/place-event.ts'
import { EMPTY_LEDGER } from '@muster/cloud-agent/places/ledger.ts'
import { endingOf, type Place } from '@muster/cloud-agent/places/place.ts'
import { ClusterReport } from '@muster/protocol/wire/cloud-agents.ts'
import { Value } from 'typebox/value'
import { expect, test } from 'vitest'
import { SAMPLE_CLUSTER, samplePlace } from '../places/sample-place.ts'

const CLUSTER = SAMPLE_CLUSTER
const placeOf = (slot: number, change: Partial<Omit<Place, 'slot'>> = {}) => samplePlace({ slot: { slot }, ...change })

test('a cluster is told with its addresses and reasons, in the order of its machines', () => {
  const failure = { code: 'quota', words: 'limit 5' } as const
  const places = [
    placeOf(2, { phase: 'deleting', ending: endingOf('refused', failure) }),
    placeOf(1, { phase: 'joined', instance: 'vm', address: '10.0.0.1' }),
    placeOf(3, { phase: 'joined', instance: 'new', address: '10.0.0.3' }),
    placeOf(0),
  ]
  const report = clusterReport({ cluster: CLUSTER, revision: 3 }, places, {
    instance: (id) => ({ addresses: id === 'new' ? [] : ['10.0.0.1', '192.0.2.1'] }),
    contextOf: () => undefined,
    outageOf: () => undefined,
    whyWaiting: () => 'the owner allows 1 machine',
  })
  expect(Value.Check(ClusterReport, report)).toBe(true)
  expect(report.machines.map(({ slot, addresses, reason }) => [slot, addresses, reason])).toEqual([
    [0, [], 'the owner allows 1 machine'],
    [1, ['10.0.0.1', '192.0.2.1'], undefined],
    [2, [], 'it could not be made: limit 5'],
    [3, ['10.0.0.3'], undefined],
  ])
})

test.each([
  [placeOf(0, { phase: 'booting' }), { phase: 'joined' }, 'has joined the cluster', false],
  [
    placeOf(0, { phase: 'joined' }),
    { phase: 'draining', ending: endingOf('unwanted') },
    'is draining: no longer needed',
    false,
  ],
  [
    placeOf(0, { phase: 'booting' }),
    { phase: 'deleting', ending: endingOf('not-joined') },
    'is being deleted: it did not join the cluster in time',
    true,
  ],
  [placeOf(0, { phase: 'deleting', ending: endingOf('unwanted') }), { phase: 'gone' }, 'is gone', false],
] as const)('people are told of a change: %#', (before, change, text, isTrouble) => {
  const event = eventOfChange({ before, after: { ...before, ...change } }, 0)
  expect(event).toMatchObject({ machine: 'worker-0', text, isTrouble })
})

test('people are told what a context has come to, once it has', () => {
  const told = (state: 'applying' | 'configured' | 'failed', errorCode?: string) => {
    const counts = { changes: 0, warnings: 0, notDone: 0, durationMs: 0 }
    const summary = { finishedAt: '2026-01-31T12:00:00Z', outcome: 'rolled-back', ...counts } as const
    const error = errorCode === undefined ? {} : { errorCode }
    const word = { at: 0, context: { name: 'squid', version: 3, state }, summary: { ...summary, ...error } }
    return eventOfWord(placeOf(0), word)
  }
  expect(told('applying')).toBeUndefined()
  expect(told('configured')).toMatchObject({ text: 'is configured by squid@3', isTrouble: false })
  expect(told('failed', 'disk-full')).toMatchObject({
    text: 'could not apply squid@3 (disk-full); it tries again',
    isTrouble: true,
  })
})

test('small steps are no events', () => {
  const place = placeOf(0, { phase: 'booting' })
  expect(eventOfChange({ before: place, after: { ...place, instance: 'vm' } }, 0)).toBeUndefined()
  expect(eventOfChange({ before: undefined, after: place }, 0)).toMatchObject({
    text: 'was created, and is starting',
  })
})

test('trouble is told with its start and the next step, the longest first', () => {
  const backoff = { until: 9, failures: 1, code: 'capacity', words: 'no room' } as const
  const told = troubleOf(
    {
      ...EMPTY_LEDGER,
      alarm: { reason: 'other-account', since: 2000 },
      backoffs: new Map([['flavor large', { ...backoff, since: 1000 }]]),
    },
    undefined,
  )
  expect(told).toMatchObject([
    { code: 'capacity', message: 'flavor large: no room', since: '1970-01-01T00:00:01.000Z' },
    { code: 'other-account', hint: expect.stringContaining('former credentials') },
  ])
})
