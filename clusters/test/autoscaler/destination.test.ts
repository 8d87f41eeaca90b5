import { expect, test } from 'vitest'
import { CLOSED, type CloudScene, decideIn } from './cloud-snapshots.ts'

const LEFT: CloudScene = { response: { isLeaving: true } }
const OVERFLOW = { isReady: false, phase: CLOSED }

test('new workers launch in the destination cloud regardless of its weight, and elsewhere when it is full', () => {
  const clouds = { a: LEFT, b: { weight: 0, response: { isDestination: true, quota: 4 } }, c: { weight: 9 } }
  expect(decideIn(clouds, { jobs: 3 }).counts).toEqual({ a: 0, b: 3, c: 0 })
  expect(decideIn(clouds, { jobs: 6 }).counts).toEqual({ a: 0, b: 4, c: 2 })
})

test('a closed destination is opened for the next job, even if other clouds are cheaper or have capacity', () => {
  const b = { response: { ...OVERFLOW, isDestination: true }, workers: { price: 9 } }
  const d = { openAfterSeconds: 0, response: OVERFLOW, workers: { price: 1 } }
  const { counts, phases, why } = decideIn({ a: LEFT, b, c: { workers: { live: 2 } }, d }, { jobs: 1 })
  expect(counts).toEqual({ a: 0, b: 0, c: 2, d: 0 })
  expect(phases.get('b')).toMatchObject({ state: 'opening', why: 'opened b: the workers were moved to this cloud' })
  expect(phases.get('d')?.state).toBe('closed')
  expect(why).toContain('b: the workers were moved there; waiting for its fixed services to be ready')
})

test.each<[string, CloudScene]>([
  ['has failed to open', { response: { phase: { ...CLOSED, failures: 1 } } }],
  ['has capacity only for its fixed services', { response: { quota: 1 } }],
  ['refuses workers', { workers: { refusal: 'no such flavor' } }],
  ['has lost its fixed services', { response: { phase: { ...CLOSED, state: 'open' } } }],
])('jobs do not wait for a destination that %s', (_, scene) => {
  const b = { ...scene, response: { ...OVERFLOW, isDestination: true, ...scene.response } }
  expect(decideIn({ a: LEFT, b, c: {} }, { jobs: 2 }).counts).toEqual({ a: 0, b: 0, c: 2 })
})

test('workers do not leave the destination for a lower price', () => {
  const dear = { live: 1, price: 9, currency: 'EUR', aged: [0] }
  const cheap = { workers: { price: 1, currency: 'EUR' } }
  const started = (isDestination: boolean) =>
    decideIn({ b: { response: { isDestination }, workers: dear }, c: cheap }, { service: { moveForPrice: true } })
      .counts['c']
  expect([started(false), started(true)]).toEqual([1, 0])
})
