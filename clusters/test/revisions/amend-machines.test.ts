import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { amendMachines, recomputeMachineCounts } from '../../src/revisions/amend-machines.ts'

const definition: ClusterDefinition = {
  services: [
    { name: 'head', kind: 'singleton', count: 1 },
    { name: 'worker', kind: 'scalable', min: 1, max: 20 },
  ],
  clouds: [
    { name: 'one', weight: 3 },
    { name: 'two', max: 6 },
    { name: 'left', max: 0 },
  ],
}
const machines = (service: string, cloud: string, count: number): DeployedMachines => ({
  service,
  cloud,
  count,
  flavor: `small of ${cloud}`,
  image: 'debian',
})
const running = (one: number, two: number) => [
  machines('head', 'one', 1),
  machines('worker', 'one', one),
  machines('worker', 'two', two),
]
const worker = (cloud: string, count: number) => ({ service: 'worker', cloud, count })

describe('machine counts without a plan', () => {
  test.each([
    ['grow by weight', { count: 8 }, [6, 2]],
    ['keep existing machines where they are', { count: 4 }, [2, 2]],
    ['can be set for one cloud', { count: 5, cloud: 'two' }, [2, 5]],
  ])('%s', (_, request, [one, two]) => {
    const counted = recomputeMachineCounts({ definition, machines: running(2, 2) }, [{ service: 'worker', ...request }])
    expect(counted).toEqual([
      { service: 'head', cloud: 'one', count: 1 },
      worker('one', one ?? 0),
      worker('two', two ?? 0),
    ])
  })

  test('match the request, respect the service and cloud limits, and never move a machine between clouds', () => {
    fc.assert(
      fc.property(fc.nat(14), fc.nat(6), fc.integer({ min: 1, max: 20 }), (one, two, count) => {
        const cluster = { definition, machines: running(one, two) }
        const amended = amendMachines(cluster, recomputeMachineCounts(cluster, [{ service: 'worker', count }]))
        const [, first = 0, second = 0] = amended.map((entry) => entry.count)
        expect(first + second).toBe(count)
        expect(second).toBeLessThanOrEqual(6)
        if (count >= one + two) expect([first >= one, second >= two]).toEqual([true, true])
        else expect([first <= one, second <= two]).toEqual([true, true])
        expect(amended.map(({ flavor }) => flavor)).toEqual(cluster.machines.map(({ flavor }) => flavor))
      }),
    )
  })

  test.each([
    ['more than the definition allows', { service: 'worker', count: 21 }, 'count-refused'],
    ['fewer', { service: 'worker', count: 0 }, 'count-refused'],
    ['a fixed service', { service: 'head', count: 2 }, 'count-refused'],
    ['an unknown service', { service: 'wroker', count: 2 }, 'unknown-service'],
    ['more than a cloud allows', { service: 'worker', count: 9, cloud: 'two' }, 'machines-missing'],
  ])('are refused for %s', (_, request, code) => {
    expect(() => recomputeMachineCounts({ definition, machines: running(2, 2) }, [request])).toThrow(
      expect.objectContaining({ code }),
    )
  })
})

test('the count of workers that scale with a queue cannot be set manually', () => {
  const services = definition.services.map((one) =>
    one.name === 'head' ? { ...one, demand: { source: 'slurm' } } : one,
  )
  const cluster = { definition: { ...definition, services }, machines: running(2, 2) }
  expect(() => recomputeMachineCounts(cluster, [{ service: 'worker', count: 3 }])).toThrow(
    '"worker" scales automatically with the queue of "head"',
  )
})

test.each([
  ['changes a fixed service', [worker('one', 4)]],
  ["exceeds the definition's max", [{ service: 'head', cloud: 'one', count: 1 }, worker('one', 21)]],
  ['names a cloud where the service is not deployed', [{ service: 'head', cloud: 'one', count: 1 }, worker('left', 2)]],
  [
    'names the same service and cloud twice',
    [{ service: 'head', cloud: 'one', count: 1 }, worker('one', 2), worker('one', 2)],
  ],
])('an amendment is refused if it %s', (_, desired) => {
  expect(() => amendMachines({ definition, machines: running(2, 2) }, desired)).toThrow(
    expect.objectContaining({ code: 'count-refused' }),
  )
})
