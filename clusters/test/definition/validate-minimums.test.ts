import type { ClusterCloud, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { findClusterProblems } from '../../src/definition/validate-definition.ts'

const HEAD: ClusterService = { name: 'head', kind: 'singleton', demand: { source: 'slurm' } }
const OTHERS: ClusterService[] = [
  { name: 'squid', kind: 'per-cloud' },
  { name: 'worker', kind: 'scalable', max: 4 },
]

const problemsOf = (services: ClusterService[], clouds: ClusterCloud[]) =>
  findClusterProblems({ services, clouds }).map(({ path, message }) => `${path.join('.')}: ${message}`)

test("the clouds' min values can add up to the service's max", () => {
  expect(
    problemsOf(
      [HEAD, ...OTHERS],
      [
        { name: 'a', min: 3, max: 4 },
        { name: 'b', min: 1 },
      ],
    ),
  ).toEqual([])
})

test('a min that can never be met is rejected at its location', () => {
  expect(problemsOf(OTHERS, [{ name: 'a' }, { name: 'b', min: 1 }])).toEqual([
    'clouds.1.min: A cloud\'s "min" requires workers that scale with a queue',
  ])
  expect(problemsOf([HEAD, ...OTHERS], [{ name: 'a', min: 3, max: 3 }])).toEqual([
    'clouds.0.min: This cloud would have 4 machines, but its "max" is 3',
  ])
  expect(problemsOf([HEAD, ...OTHERS], [{ name: 'a', min: 5 }])).toEqual([
    'clouds.0.min: The "min" values of the clouds add up to 5 workers, but "max" of the service "worker" is 4',
  ])
})
