import { whyHeld } from '@muster/cloud-agent/clusters/hold.ts'
import { expect, test } from 'vitest'
import { sampleDeployment } from '../deployments/sample-deployment.ts'

test('a pause keeps back all machines, a spent budget only workers', () => {
  const definition = {
    services: [
      { name: 'head', kind: 'singleton' },
      { name: 'worker', kind: 'scalable' },
    ],
    clouds: [],
  } as const
  const held = (isPaused: boolean, budget?: string) =>
    ['head', 'worker'].map((service) =>
      whyHeld(
        sampleDeployment({ isPaused, definition: { ...definition, services: [...definition.services], clouds: [] } }),
        service,
        undefined,
        { budgets: { refusalOf: () => budget }, handovers: { whyHeld: () => undefined } },
      ),
    )
  expect(held(false)).toEqual([undefined, undefined])
  expect(held(false, 'spent')).toEqual([undefined, 'spent'])
  expect(held(true, 'spent')).toEqual(Array(2).fill('the cluster is paused'))
})
