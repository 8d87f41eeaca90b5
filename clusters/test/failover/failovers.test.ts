import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { applyFailovers } from '../../src/failover/failovers.ts'

const definition: ClusterDefinition = {
  services: [
    { name: 'cache', kind: 'per-cloud', count: 2 },
    { name: 'head', kind: 'singleton' },
    { name: 'worker', kind: 'scalable' },
  ],
  clouds: ['a', 'b'].map((name) => ({ name, agents: [{ peer: `agent of ${name}`, addresses: [] }] })),
}
const machines = (service: string, cloud: string, count: number) => ({
  ...{ service, cloud, count },
  ...{ flavor: 'small', image: 'debian' },
})
const failover = (by: string, cloud: string, generation: number) => ({
  ...{ by: `agent of ${by}`, service: 'head', cloud, generation },
  signature: '',
})

test("a failover also starts the target cloud's per-cloud services, and only the head's cloud can initiate it", () => {
  const before = [
    machines('cache', 'a', 2),
    machines('cache', 'b', 0),
    machines('head', 'a', 1),
    machines('head', 'b', 0),
  ]
  const countsAfter = (...failovers: readonly ReturnType<typeof failover>[]) =>
    applyFailovers({ definition, machines: before }, failovers).map(({ count }) => count)
  expect(countsAfter(failover('a', 'b', 2))).toEqual([2, 2, 0, 1])
  expect(countsAfter(failover('b', 'b', 2))).toEqual([2, 0, 1, 0])
  // The order of arrival does not matter.
  expect(countsAfter(failover('b', 'a', 5), failover('a', 'b', 2))).toEqual([2, 2, 1, 0])
})
