import { expect, test } from 'vitest'
import { terminationOf } from '../../src/lifecycle/instance-record.ts'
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
