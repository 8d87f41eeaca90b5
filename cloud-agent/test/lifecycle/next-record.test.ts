import { HOUR_MS } from '@muster/protocol/time/units.ts'
import { describe, expect, test } from 'vitest'
import { type InstanceRecord, terminationOf } from '../../src/lifecycle/instance-record.ts'
import { mayJoin, nextRecord, type RecordEvent } from '../../src/lifecycle/next-record.ts'
import { sampleMember, sampleRecord } from './sample-record.ts'

const RULES = { now: 1000, bootTimeoutMs: 900_000, isCreateRepeatable: true }
const INSTANCE = { id: 'vm-1', tags: undefined, failure: undefined, addresses: [], createdAt: 0 }

test.each<RecordEvent>([
  { type: 'created', instance: 'vm-1' },
  { type: 'seen', instance: { ...INSTANCE, state: 'running' } },
  { type: 'seen', instance: { ...INSTANCE, state: 'stopped' } },
])('a machine that is no longer needed by the time it is created is deleted: $type', (response) => {
  const excess = nextRecord(
    sampleRecord({ phase: 'requested' }),
    { type: 'terminate', termination: terminationOf('scale-down') },
    RULES,
  )
  expect(excess.record.phase).toBe('requested')
  const { record, effects } = nextRecord(excess.record, response, RULES)
  expect([record.phase, record.instance, effects]).toEqual(['deleting', 'vm-1', ['delete']])
})

test('a booting machine gets more time when the boot timeout has grown', () => {
  const { record } = nextRecord(sampleRecord({ phase: 'requested' }), { type: 'created', instance: 'vm-1' }, RULES)
  const due = (one: typeof record, bootTimeoutMs: number) =>
    nextRecord(one, { type: 'tick' }, { ...RULES, now: one.dueAt, bootTimeoutMs }).record
  expect(due(record, 900_000).termination?.reason).toBe('not-joined')
  const spared = due(record, 2_000_000)
  expect(spared).toMatchObject({ phase: 'booting', dueAt: 2_001_000 })
  expect(due(spared, 2_000_000).termination?.reason).toBe('not-joined')
})

test('a head that runs on an unlisted duplicate keeps its slot until that is deleted, or for five minutes', () => {
  const head = {
    ...sampleRecord({ phase: 'deleting' }),
    isSingleton: true,
    instance: 'vm-1',
    address: 'b',
    requestedAt: 0,
  }
  const see = (record: InstanceRecord, id: string, ...addresses: string[]) =>
    nextRecord(record, { type: 'seen', instance: { ...INSTANCE, id, addresses, state: 'running' } }, RULES)
  const isReleased = (record: InstanceRecord, now = 1000) =>
    nextRecord(record, { type: 'confirmed-gone', instance: `${record.instance}` }, { ...RULES, now }).effects.includes(
      'release',
    )
  const { record } = see(head, 'vm-1', 'a')
  expect([isReleased(record), isReleased(record, 300_000)]).toEqual([false, true])
  const found = see(record, 'vm-2', 'b')
  expect([found.record.instance, found.effects, isReleased(found.record)]).toEqual(['vm-2', ['delete'], true])
  expect(isReleased(see(head, 'vm-1').record)).toBe(true)
})

describe('who may join for a record', () => {
  const PHASES = ['pending', 'requested', 'ambiguous', 'booting', 'joined', 'draining', 'deleting', 'gone'] as const
  const phasesFor = (change: Partial<InstanceRecord>, peer = 'peer') =>
    PHASES.filter((phase) => mayJoin(sampleRecord({ ...change, phase }), peer))

  test('any machine, from the launch until one has joined or the launch is given up', () => {
    expect(phasesFor({})).toEqual(['requested', 'ambiguous', 'booting', 'joined', 'draining'])
    expect(phasesFor({ termination: terminationOf('scale-down') })).toEqual(['joined', 'draining'])
  })

  test('afterward only that member, until it is deleted', () => {
    expect(phasesFor({ peer: 'peer' })).toEqual(['joined', 'draining'])
    expect(phasesFor({ peer: 'peer' }, 'impostor')).toEqual([])
  })
})

describe('a create request whose response was lost', () => {
  const AMBIGUOUS = sampleRecord({ phase: 'ambiguous', requestedAt: 0 })
  const notFound = (record: InstanceRecord, change = {}) =>
    nextRecord(record, { type: 'not-found' }, { ...RULES, ...change })

  test('is repeated only if that cannot create a second instance, and the machine is still needed', () => {
    expect(notFound(AMBIGUOUS).effects).toEqual(['create'])
    expect(notFound(AMBIGUOUS, { isCreateRepeatable: false }).effects).toEqual([])
    expect(notFound({ ...AMBIGUOUS, termination: terminationOf('scale-down') }).effects).toEqual([])
  })

  test('is given up after a timeout, and its reservation is released', () => {
    expect(notFound(AMBIGUOUS, { now: HOUR_MS })).toMatchObject({ record: { phase: 'deleting' }, effects: ['release'] })
  })

  test('is searched for before the record is dropped', () => {
    const step = nextRecord(AMBIGUOUS, { type: 'terminate', termination: terminationOf('scale-down') }, RULES)
    expect(step).toMatchObject({ record: { phase: 'ambiguous' }, effects: ['find'] })
  })

  test('no longer matters once the machine has joined', () => {
    expect(notFound(sampleMember(), { now: HOUR_MS })).toEqual({ record: sampleMember(), effects: [] })
  })
})

test('a new instance that the cloud denies knowing is not forgotten, because it may still appear', () => {
  const booting = sampleMember(0, { phase: 'booting' })
  const phaseAt = (now: number) =>
    nextRecord(booting, { type: 'confirmed-gone', instance: 'vm-0' }, { ...RULES, now }).record.phase
  expect([phaseAt(1000), phaseAt(HOUR_MS)]).toEqual(['booting', 'deleting'])
})

test.each([
  ['vm-0', 'delete'],
  [undefined, 'release'],
])('a deletion with the instance %s is retried with %s when that is due', (instance, effect) => {
  const effectsAt = (dueAt: number) =>
    nextRecord(sampleMember(0, { phase: 'deleting', instance, dueAt }), { type: 'tick' }, RULES).effects
  expect([effectsAt(RULES.now), effectsAt(RULES.now + 1)]).toEqual([[effect], []])
})

describe('whether a disk may hold data', () => {
  const dataSinceAfter = (event: RecordEvent, change: Partial<InstanceRecord>) =>
    nextRecord(sampleRecord(change), event, RULES).record.dataSince

  test('it does once a member becomes stateful, and until its owner makes it stateless', () => {
    expect(dataSinceAfter({ type: 'stateful', isStateful: true }, { phase: 'joined' })).toBe(RULES.now)
    expect(dataSinceAfter({ type: 'stateful', isStateful: true }, { phase: 'booting' })).toBeUndefined()
    expect(dataSinceAfter({ type: 'stateful', isStateful: false }, { phase: 'joined', dataSince: 1 })).toBeUndefined()
  })

  test('it is assumed to if a stateful machine may have joined while the agent was down', () => {
    const restarted = { type: 'restarted', wasRequested: true } as const
    const booting = { phase: 'booting', instance: 'vm-1', isStateful: true, since: -HOUR_MS } as const
    expect(dataSinceAfter(restarted, booting)).toBe(RULES.now)
    expect(dataSinceAfter(restarted, { ...booting, dataSince: 1 })).toBe(1)
    expect(dataSinceAfter(restarted, { ...booting, isStateful: false })).toBeUndefined()
    expect(dataSinceAfter(restarted, { ...booting, termination: terminationOf('not-joined') })).toBeUndefined()
  })

  test('then the boot timeout makes the machine a member instead of deleting it', () => {
    const booting = sampleMember(0, { phase: 'booting', isStateful: true, dataSince: 1, dueAt: 0 })
    expect(nextRecord(booting, { type: 'tick' }, { ...RULES, now: HOUR_MS }).record.phase).toBe('joined')
  })
})
