import type { ClusterUse, UsagePoint } from '@muster/protocol/wire/clusters/usage.ts'
import { expect, test } from 'vitest'
import { usageSeries } from '../../src/costs/usage-series.ts'

const FROM = Date.parse('2026-01-31T12:00:00Z')
const use = (desired: number, change: Partial<ClusterUse> = {}): ClusterUse => ({
  ...{ desired, running: desired, draining: 0, hourly: [{ amount: desired, currency: 'EUR' }] },
  ...change,
})
const point = (minute: number, change: Omit<UsagePoint, 'at'> = {}): UsagePoint => ({
  at: new Date(FROM + minute * 60_000).toISOString(),
  ...change,
})

test('usage is summed across clouds at each point in time, with the reasons from every cloud', () => {
  const { moments, decisions } = usageSeries(
    [
      {
        cloud: 'here',
        points: [point(-30, { use: use(1), why: 'old' }), point(20, { use: use(3), why: 'jobs wait' })],
      },
      { cloud: 'there', points: [point(10, { use: use(2, { hourly: [{ amount: 5, currency: 'USD' }], demand: 4 }) })] },
    ],
    FROM,
  )
  expect(moments.map(({ at, use: total }) => [(at - FROM) / 60_000, total?.desired, total?.demand])).toEqual([
    [0, 1, undefined],
    [10, 3, 4],
    [20, 5, 4],
  ])
  expect(moments.at(-1)?.use?.hourly).toEqual([
    { amount: 3, currency: 'EUR' },
    { amount: 5, currency: 'USD' },
  ])
  expect(decisions).toEqual([{ at: FROM + 20 * 60_000, why: 'here: jobs wait' }])
})

test('the total is unknown while an agent with machines is unreachable', () => {
  const silent = (desired: number) => [point(0, { use: use(desired) }), point(10), point(20, { use: use(desired) })]
  const desiredWith = (there: number) =>
    usageSeries(
      [
        { cloud: 'here', points: [point(0, { use: use(1) })] },
        { cloud: 'there', points: silent(there) },
      ],
      FROM,
    ).moments.map(({ use: total }) => total?.desired)
  expect(desiredWith(2)).toEqual([3, undefined, 3])
  expect(desiredWith(0)).toEqual([1, 1, 1])
})
