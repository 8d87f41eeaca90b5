import { expect, test } from 'vitest'
import { type InstanceRecord, terminationOf } from '../../src/lifecycle/instance-record.ts'
import { nextRecord, type RecordEvent } from '../../src/lifecycle/next-record.ts'
import { sampleRecord } from './sample-record.ts'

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
