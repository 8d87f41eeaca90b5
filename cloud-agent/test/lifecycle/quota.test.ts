import { expect, test } from 'vitest'
import { NO_LIMIT } from '../../src/lifecycle/limits.ts'
import { remainingQuota } from '../../src/lifecycle/quota.ts'
import { sampleRecord } from './sample-record.ts'

const REQUESTED_AT = 1000
const RECORDS = [0, 1].map((slot) => sampleRecord({ slot: { slot }, phase: 'joined', requestedAt: REQUESTED_AT - 1 }))
const QUOTA = { instances: 10, cpus: undefined, memoryMiB: 4096 }
const inputs = { quota: QUOTA, requestedAt: REQUESTED_AT, limits: NO_LIMIT, records: RECORDS }

test("the remaining quota is the lower of the cloud's quota and the owner's limits", () => {
  const limits = { ...NO_LIMIT, machines: 5, cpus: 7, memoryMiB: 100_000 }
  expect(remainingQuota({ ...inputs, limits })).toEqual({ instances: 3, cpus: 3, memoryMiB: 4096 })
  expect(remainingQuota({ ...inputs, limits: { ...limits, machines: 1 } })).toMatchObject({ instances: 0 })
})

test('subtracts machines requested after the quota was fetched', () => {
  const later = sampleRecord({ slot: { slot: 2 }, phase: 'booting', requestedAt: REQUESTED_AT + 1 })
  const gone = sampleRecord({ slot: { slot: 3 }, phase: 'gone', requestedAt: REQUESTED_AT + 1 })
  const { size } = later
  expect(remainingQuota({ ...inputs, records: [...RECORDS, later, gone] })).toEqual({
    instances: 9,
    cpus: undefined,
    memoryMiB: 4096 - size.memoryMiB,
  })
  expect(remainingQuota({ ...inputs, quota: { ...QUOTA, instances: 0 }, records: [later] }).instances).toBe(0)
})
