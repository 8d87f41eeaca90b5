import { expect, test } from 'vitest'
import { CLOSED, type CloudScene, decideIn } from './cloud-snapshots.ts'

test('a cloud keeps its min workers without any jobs, and they count as capacity', () => {
  const clouds = { a: { weight: 100 }, b: { min: 2 } }
  expect(decideIn(clouds).counts).toEqual({ a: 0, b: 2 })
  expect(decideIn(clouds).why?.[0]).toContain('"min" is 2 in the cloud b')
  expect(decideIn(clouds, { jobs: 5 }).counts).toEqual({ a: 3, b: 2 })
  expect(decideIn(clouds, { service: { min: 3 } }).counts).toEqual({ a: 1, b: 2 })
})

test("provisioning workers count toward a cloud's min", () => {
  expect(decideIn({ b: { min: 2, workers: { live: 1, provisioning: 1 } } }).counts).toEqual({ b: 2 })
})

test("idle workers scale down to a cloud's min", () => {
  const clouds = { a: { workers: { live: 3 } }, b: { min: 2, workers: { live: 3 } } }
  const { state } = decideIn(clouds, { usedSlots: 0 })
  expect(decideIn(clouds, { usedSlots: 0, afterMs: 60_000, state }).counts).toEqual({ a: 0, b: 2 })
})

test('moves for price do not take a cloud below its min', () => {
  const workers = { live: 1, price: 9, currency: 'EUR', aged: [0] }
  const c = { workers: { price: 1, currency: 'EUR' } }
  const started = (min: number) => decideIn({ b: { min, workers }, c }, { service: { moveForPrice: true } }).counts['c']
  expect([started(0), started(1)]).toEqual([1, 0])
})

test('a closed cloud with a min is opened immediately, and no other cloud is opened instead', () => {
  const overflow = { isReady: false, phase: CLOSED }
  const { phases } = decideIn({
    a: { openAfterSeconds: 0, weight: 9, response: overflow },
    b: { min: 1, response: overflow },
  })
  expect(phases.get('a')?.state).toBe('closed')
  expect(phases.get('b')).toMatchObject({ state: 'opening', why: 'opened b: its "min" is 1 worker' })
})

test.each<[string, Record<string, CloudScene>, number, string]>([
  ["the cloud's quota", { a: {}, b: { min: 3, response: { quota: 1 } } }, 1, 'b: no capacity left'],
  ['max', { a: { workers: { live: 19 } }, b: { min: 3 } }, 1, 'worker is limited to 20 machines'],
])("%s takes precedence over a cloud's min and is reported", (_, clouds, count, obstacle) => {
  const { counts, why } = decideIn(clouds)
  expect(counts).toEqual({ a: clouds['a']?.workers?.live ?? 0, b: count })
  expect(why).toContain(obstacle)
})

test('min does not apply to a cloud that is being evacuated', () => {
  const clouds = { a: {}, b: { min: 2, response: { isLeaving: true }, workers: { live: 2 } } }
  expect(decideIn(clouds, { usedSlots: 0 }).counts).toEqual({ a: 0, b: 0 })
})
