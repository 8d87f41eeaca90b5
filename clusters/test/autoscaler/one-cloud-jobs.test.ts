import { expect, test } from 'vitest'
import { decideIn } from './cloud-snapshots.ts'

const job = { machines: 4, inOneCloud: true }
const decide = (scene: Parameters<typeof decideIn>[0], jobs = 1, usedSlots = 0) =>
  decideIn(scene, { jobs, job, usedSlots })

test('all machines of a job are launched in one cloud, unless it may span clouds', () => {
  expect(decide({ a: {}, b: {} }).counts).toEqual({ a: 4, b: 0 })
  expect(decideIn({ a: { max: 2 }, b: {} }, { jobs: 1, job: { machines: 4 } }).counts).toEqual({ a: 2, b: 2 })
})

test('a later cloud gets a job only if it has all its machines already, or shares the workers by weight', () => {
  const workers = { live: 1, provisioning: 2 }
  expect(decide({ a: {}, b: { workers } }).counts).toEqual({ a: 4, b: 3 })
  expect(decide({ a: {}, b: { workers: { live: 1, provisioning: 3 } } }, 2).counts).toEqual({ a: 4, b: 4 })
  expect(decide({ a: { weight: 1 }, b: { weight: 1, workers } }).counts).toEqual({ a: 0, b: 4 })
})

test('a cloud that is too small or too busy is passed over', () => {
  expect(decide({ a: { max: 3 }, b: {} }).counts).toEqual({ a: 0, b: 4 })
  expect(decide({ a: { max: 5, workers: { live: 3 } }, b: {} }, 1, 1).counts).toEqual({ a: 3, b: 4 })
})

test('several jobs use several clouds, and none is split', () => {
  expect(decide({ a: { max: 9 }, b: { max: 9 } }, 3).counts).toEqual({ a: 8, b: 4 })
})

test('a job that fits no single cloud launches nothing, and the reason names the way out', () => {
  const { counts, why } = decide({ a: { max: 3 }, b: { max: 3 } })
  expect(counts).toEqual({ a: 0, b: 0 })
  expect(why?.join()).toContain('--constraint=any-cloud')
})
