import { expect, test } from 'vitest'
import type { Deployment } from '../../src/deployments/open-deployment.ts'
import { createDependencyWatch } from '../../src/health/dependency-watch.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'

const DEPLOYMENT = {
  cluster: 'clu_1',
  cloud: 'here',
  definition: {
    services: [
      { name: 'head', kind: 'singleton', provides: [{ name: 'http', port: 80, probe: { type: 'tcp' } }] },
      { name: 'worker', kind: 'scalable', dependsOn: ['head'] },
    ],
    clouds: [],
  },
  machines: [{ service: 'worker', cloud: 'here', count: 2, flavor: 'small', image: 'debian' }],
} as unknown as Deployment

test('reports a service blocked by a dependency once, and again if it fails after recovering', () => {
  const watch = createDependencyWatch()
  const slot = { service: 'head', cloud: 'here', slot: 0, generation: 1 }
  const check = (seconds: number, isReady: boolean, phase: 'booting' | 'joined' = 'joined') =>
    watch(DEPLOYMENT, () => isReady, [sampleRecord({ slot, phase })], 1000 * seconds)
  const received = ['worker cannot start: it depends on head, whose port http (80) is failing its probe']
  expect([check(0, false, 'booting'), check(500, false), check(589, false)]).toEqual([[], [], []])
  expect([check(590, false), check(700, false)]).toEqual([received, []])
  expect([check(710, true), check(720, false), check(810, false)]).toEqual([[], [], received])
})
