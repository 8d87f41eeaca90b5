import { expect, test } from 'vitest'
import { refused, Workers } from './workers.ts'

test.each([
  [undefined, 4, 0],
  [{ share: 0 }, 4, 0],
  [{ share: 0.8 }, 1, 0],
  [{ share: 0.8 }, 4, 3],
  [{ share: 0.8 }, 5, 4],
  // 0.29 · 100 is slightly less than 29 in floating point.
  [{ share: 0.29 }, 100, 29],
  [{ share: 1 }, 4, 4],
])('with %j, %i workers include %i on spot', (spot, count, expected) => {
  const workers = new Workers().setDesired(count, spot)
  expect(workers.records().filter(({ capacityType }) => capacityType === 'spot')).toHaveLength(expected)
  // Scaling up one at a time gives the same result.
  const slow = new Workers()
  for (let next = 1; next <= count; next += 1) slow.setDesired(next, spot)
  expect(slow.records().filter(({ capacityType }) => capacityType === 'spot')).toHaveLength(expected)
})

test.each(['capacity', 'quota'] as const)(
  'falls back to on-demand machines when spot is unavailable (%s) and fallback is enabled',
  (code) => {
    const spot = { share: 1, fallback: true }
    const workers = new Workers().setDesired(8, spot)
    expect(workers.capacityTypes('requested')).toEqual(Array.from({ length: 5 }, () => 'spot-first'))
    workers.dispatchFor('requested', refused(code), 1).dispatchFor('deleting', { type: 'released' }).setDesired(8, spot)
    // The four requested before the refusal continue. The pending ones are requested as on-demand.
    expect(workers.capacityTypes('requested')).toEqual([
      'on-demand',
      'spot-first',
      'spot-first',
      'spot-first',
      'spot-first',
    ])
    workers.dispatchFor('requested', { type: 'created', instance: 'vm' }).setDesired(8, spot)
    expect(workers.records()).toHaveLength(8)
  },
)

test('without fallback, spot workers wait for capacity and on-demand workers do not', () => {
  const spot = { share: 0.5 }
  const workers = new Workers().setDesired(2, spot)
  // Spot workers are requested first.
  workers
    .dispatchFor('requested', refused('capacity'), 1)
    .dispatchFor('deleting', { type: 'released' })
    .setDesired(2, spot)
  expect([workers.capacityTypes('pending'), workers.capacityTypes('requested')]).toEqual([['spot'], ['on-demand']])
  workers.now += 30 * 60_000
  expect(workers.dispatch({ type: 'tick' }).capacityTypes('requested')).toEqual(['on-demand', 'spot'])
})

test('a spot machine that is evicted after joining is replaced immediately', () => {
  const workers = new Workers()
    .setDesired(1, { share: 1 })
    .dispatchFor('requested', { type: 'created', instance: 'vm' })
  workers.dispatchFor('booting', { type: 'joined', peer: 'peer', address: undefined, isWorker: true })
  const failure = { code: 'capacity', message: 'Server.SpotInstanceTermination' } as const
  const instance = { id: 'vm', tags: undefined, state: 'failed', failure, addresses: [], createdAt: 0 } as const
  workers.dispatchFor('joined', { type: 'seen', instance }).setDesired(1, { share: 1 })
  expect(workers.capacityTypes('requested')).toEqual(['spot'])
})
