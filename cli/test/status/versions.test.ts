import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { formatImages } from '../../src/status/versions.ts'

test('workers that never leave are reported as unpatched, even if their image has no date', () => {
  const deployment = { machines: [{ service: 'worker', image: 'debian' }] } as Deployment
  const format = (min: number) =>
    formatImages(deployment, { services: [{ name: 'worker', kind: 'scalable', min }], clouds: [] }, 0)
  expect(format(0)).toEqual([])
  expect(format(1)).toEqual([expect.stringMatching(/does not patch workers.*muster up --update-images worker$/)])
})
