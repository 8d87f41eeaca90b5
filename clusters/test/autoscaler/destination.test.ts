import { expect, test } from 'vitest'
import { CLOSED, decideIn, type ToldCloud } from './heard-clouds.ts'

const LEFT: ToldCloud = { answer: { isLeaving: true } }
const SPARE = { isReady: false, phase: CLOSED }

test('new workers start in the cloud that they were moved to, whatever its weight, and elsewhere when it is full', () => {
  const clouds = { a: LEFT, b: { weight: 0, answer: { isDestination: true, room: 4 } }, c: { weight: 9 } }
  expect(decideIn(clouds, { jobs: 3 }).counts).toEqual({ a: 0, b: 3, c: 0 })
  expect(decideIn(clouds, { jobs: 6 }).counts).toEqual({ a: 0, b: 4, c: 2 })
})

test('a closed one is opened for the next job, before a cheaper one and although another has room', () => {
  const b = { answer: { ...SPARE, isDestination: true }, workers: { price: 9 } }
  const d = { openAfterSeconds: 0, answer: SPARE, workers: { price: 1 } }
  const { counts, phases, why } = decideIn({ a: LEFT, b, c: { workers: { live: 2 } }, d }, { jobs: 1 })
  expect(counts).toEqual({ a: 0, b: 0, c: 2, d: 0 })
  expect(phases.get('b')).toMatchObject({ state: 'opening', why: 'opened b: its owner has moved the workers there' })
  expect(phases.get('d')?.state).toBe('closed')
  expect(why).toContain('b: the workers were moved there, and its fixed services have to work first')
})

test.each<[string, ToldCloud]>([
  ['has failed to open', { answer: { phase: { ...CLOSED, failures: 1 } } }],
  ['has room for its fixed services only', { answer: { room: 1 } }],
  ['refuses workers', { workers: { refusal: 'no such flavor' } }],
  ['has lost its fixed services', { answer: { phase: { ...CLOSED, state: 'open' } } }],
])('jobs do not wait for one that %s', (_, told) => {
  const b = { ...told, answer: { ...SPARE, isDestination: true, ...told.answer } }
  expect(decideIn({ a: LEFT, b, c: {} }, { jobs: 2 }).counts).toEqual({ a: 0, b: 0, c: 2 })
})

test('workers do not leave it for a lower price', () => {
  const dear = { live: 1, price: 9, currency: 'EUR', aged: [0] }
  const cheap = { workers: { price: 1, currency: 'EUR' } }
  const started = (isDestination: boolean) =>
    decideIn({ b: { answer: { isDestination }, workers: dear }, c: cheap }, { service: { moveForPrice: true } }).counts[
      'c'
    ]
  expect([started(false), started(true)]).toEqual([1, 0])
})
