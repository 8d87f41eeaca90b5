import { expect, test } from 'vitest'
import { maxWorkers } from '../../src/definition/cluster-size.ts'

test.each([
  [{ max: 40 }, { max: 500 }, 40],
  [{ max: 500 }, { max: 40 }, 40],
  [{}, { max: 500 }, 500],
  [{ min: 3 }, {}, 3],
])('workers with %o in a cloud with %o are sized for %i', (service, cloud, count) => {
  const services = [{ name: 'worker', kind: 'scalable' as const, ...service }]
  expect(maxWorkers({ services, clouds: [{ name: 'north', ...cloud }] })).toBe(count)
})
