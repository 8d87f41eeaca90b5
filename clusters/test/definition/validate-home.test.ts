import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { homeProblems } from '../../src/definition/validate-home.ts'

const volumes = [{ name: 'home', sizeGiB: 10 }]

function problemsOf(settings: Partial<ClusterDefinition>, head: Partial<ClusterService> = {}) {
  const services: ClusterService[] = [
    { name: 'head', kind: 'singleton', volumes, ...head },
    { name: 'worker', kind: 'scalable' },
  ]
  const problems = homeProblems({ services, clouds: [], home: { volume: 'home' }, ...settings })
  return problems.map(({ path, message, hint }) => `${path.join('.')}: ${message}. ${hint}`)
}

test('each kind of home is accepted', () => {
  expect(problemsOf({})).toEqual([])
  expect(problemsOf({ home: { share: 'nfs:/home' } })).toEqual([])
  expect(problemsOf({ home: { mounted: true }, network: 'native' })).toEqual([])
  expect(problemsOf({ network: 'native' }, { demand: { source: 'slurm' } })).toEqual([])
})

test.each<[Partial<ClusterDefinition>, Partial<ClusterService>, RegExp]>([
  [{ home: {} }, {}, /^home: The home needs/],
  [{ home: { volume: 'home', mounted: true } }, {}, /^home.mounted: .* both "volume" and "mounted"/],
  [{ home: { volume: 'hone' } }, {}, /^home.volume: No service has .* Did you mean "home"/],
  [{}, { kind: 'per-cloud' }, /^home.volume: .* exactly one machine/],
  [{}, { count: 2 }, /^home.volume: .* exactly one machine/],
  [{ network: 'native' }, {}, /^home.volume: .* service that runs the queue/],
])('%j with a head of %j is refused', (settings, head, problem) => {
  expect(problemsOf(settings, head)).toEqual([expect.stringMatching(problem)])
})
