import { changePlaces } from '@muster/cloud-agent/places/change-places.ts'
import type { Place } from '@muster/cloud-agent/places/place.ts'
import { openMoveWishes, type WishFacts } from '@muster/cloud-agent/scaling/move-wishes.ts'
import { expect, test } from 'vitest'
import { SAMPLE_CLUSTER, SAMPLE_FACTS, SAMPLE_SERVICE, samplePlace } from '../places/sample-place.ts'
import { createMemoryFacts } from './memory-facts.ts'

const DAY = 86_400_000
const worker = (slot: number) => samplePlace({ slot: { slot }, phase: 'joined' })
const factsOf = (places: readonly Place[], now = 0): WishFacts => {
  return { service: () => ({ name: 'worker', kind: 'scalable' }), places: () => places, now }
}
const ONE = worker(0)
const FACTS = factsOf([ONE])

test('a wish is told once, outlives the agent, and can be withdrawn', () => {
  const journal = createMemoryFacts()
  expect(openMoveWishes(journal).hear(ONE, undefined, FACTS)).toBeUndefined()
  expect(openMoveWishes(journal).hear(ONE, { reason: 'disk\u001b' }, FACTS)).toBe('asks to be moved ("disk\ufffd")')
  const wishes = openMoveWishes(journal)
  expect(wishes.hear(ONE, { reason: 'other words' }, FACTS)).toBeUndefined()
  expect([...wishes.of(SAMPLE_CLUSTER)]).toEqual([ONE.name])
  expect(wishes.hear(ONE, undefined, FACTS)).toBe('no longer asks to be moved')
  expect(wishes.of(SAMPLE_CLUSTER).size).toBe(0)
})

test('a machine that keeps changing its mind is no longer heard', () => {
  const wishes = openMoveWishes(createMemoryFacts())
  const told = Array.from(
    { length: 100 },
    (_, turn) => wishes.hear(ONE, turn % 2 === 0 ? undefined : {}, FACTS) ?? [],
  ).flat()
  expect([told.length, wishes.of(SAMPLE_CLUSTER).size]).toEqual([7, 0])
  expect(told.at(-1)).toBe('asks to be moved, which is refused: it has withdrawn 3 such requests')
})

test('when every replacement asks too, the sixth waits for a day', () => {
  const wishes = openMoveWishes(createMemoryFacts())
  const ask = (slot: number, now = 0) => wishes.hear(worker(slot), {}, factsOf([worker(slot)], now))
  for (const slot of [0, 1, 2, 3, 4]) expect(ask(slot)).toBe('asks to be moved')
  expect(ask(5)).toContain('has to wait: its service has asked 5 times here within a day')
  expect([ask(5, DAY - 1), wishes.of(SAMPLE_CLUSTER).size]).toEqual([undefined, 0])
  expect(ask(5, DAY)).toBe('asks to be moved')
})

test.each([
  [{ kind: 'singleton' }, 'it is not a worker'],
  [{ kind: 'scalable', vacuum: true }, 'a pilot that is to go switches itself off'],
] as const)('a machine of %j is refused', (service, why) => {
  const facts = { ...FACTS, service: () => ({ name: 'worker', ...service }) }
  expect(openMoveWishes(createMemoryFacts()).hear(ONE, {}, facts)).toBe(`asks to be moved, which is refused: ${why}`)
})

test('without a head, one at a time is replaced here, and drains when its replacement has joined', () => {
  const old = [worker(0), worker(1)]
  const wish = {
    ...{ cluster: SAMPLE_CLUSTER, cloud: 'here', services: [{ ...SAMPLE_SERVICE, count: 2 }] },
    ...{ drained: new Set<string>(), retiring: new Set(old.map(({ name }) => name)) },
  }
  expect(changePlaces(wish, old, SAMPLE_FACTS)).toMatchObject({ added: [{ slot: { slot: 2 } }], news: [] })
  expect(changePlaces(wish, [...old, worker(2)], SAMPLE_FACTS)).toMatchObject({
    added: [],
    news: [{ place: ONE.name, event: { type: 'drain', ending: { reason: 'replaced' } } }],
  })
})
