import { nextPlace, type PlaceEvent } from '@muster/cloud-agent/places/next-place.ts'
import { endingOf } from '@muster/cloud-agent/places/place.ts'
import { expect, test } from 'vitest'
import { samplePlace } from './sample-place.ts'

const RULES = { now: 1000, bootLimitMs: 900_000, isCreateRepeatable: true }
const INSTANCE = { id: 'vm-1', mark: undefined, failure: undefined, addresses: [], createdAt: 0 }

test.each<PlaceEvent>([
  { type: 'created', instance: 'vm-1' },
  { type: 'seen', instance: { ...INSTANCE, state: 'running' } },
  { type: 'seen', instance: { ...INSTANCE, state: 'stopped' } },
])('a machine that nobody wants any more when its cloud has made it is deleted: $type', (answer) => {
  const unwanted = nextPlace(samplePlace({ phase: 'asked' }), { type: 'end', ending: endingOf('unwanted') }, RULES)
  expect(unwanted.place.phase).toBe('asked')
  const { place, effects } = nextPlace(unwanted.place, answer, RULES)
  expect([place.phase, place.instance, effects]).toEqual(['deleting', 'vm-1', ['remove']])
})

test('a machine that boots gets more time when others have turned out to be slow', () => {
  const { place } = nextPlace(samplePlace({ phase: 'asked' }), { type: 'created', instance: 'vm-1' }, RULES)
  const due = (one: typeof place, bootLimitMs: number) =>
    nextPlace(one, { type: 'due' }, { ...RULES, now: one.dueAt, bootLimitMs }).place
  expect(due(place, 900_000).ending?.reason).toBe('not-joined')
  const spared = due(place, 2_000_000)
  expect(spared).toMatchObject({ phase: 'booting', dueAt: 2_001_000 })
  expect(due(spared, 2_000_000).ending?.reason).toBe('not-joined')
})
