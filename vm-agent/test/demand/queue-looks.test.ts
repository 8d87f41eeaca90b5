import type { QueueReading } from '@muster/clusters/autoscaler/decide-machines.ts'
import { expect, test } from 'vitest'
import { isSameLook, restAfterLook } from '../../src/demand/queue-looks.ts'

const READING: QueueReading = {
  readAt: 1_000,
  waiting: [{ slots: 1, jobs: 5 }],
  workers: [{ service: 'worker', cloud: 'cern', slot: 0, slots: 4, usedSlots: 4 }],
  unlisted: [],
}

test('a queue that answers at once is looked at every 5 seconds, a slow one less often, and never less than before', () => {
  expect([1_000, 2_000, 60_000].map(restAfterLook)).toEqual([5_000, 10_000, 15_000])
})

test('jobs and machines make a new look different, its time does not', () => {
  expect(isSameLook(READING, structuredClone({ ...READING, readAt: 6_000 }))).toBe(true)
  expect(isSameLook(READING, { ...READING, waiting: [{ slots: 1, jobs: 6 }] })).toBe(false)
  expect(isSameLook(READING, { ...READING, workers: [] })).toBe(false)
  expect(isSameLook(READING, undefined)).toBe(false)
  expect(isSameLook(undefined, undefined)).toBe(true)
})
