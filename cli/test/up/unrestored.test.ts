import { expect, test } from 'vitest'
import { describeUnrestored } from '../../src/up/unrestored.ts'

const worker = { name: 'worker', kind: 'scalable', min: 1 } as const
const machines = [{ service: 'worker', cloud: 'site', count: 5, flavor: 'small', image: 'debian' }]

test('down names the secrets, and what commands have set', () => {
  const deployment = { machines, isPaused: true, leaving: ['site'] }
  expect(describeUnrestored({ services: [worker], secrets: ['api-key'] }, deployment).join('\n')).toMatch(
    /secret api-key.*starts with 1 instead of 5.*pause.*move/s,
  )
})

test('the count of workers that follow a queue is no loss', () => {
  const head = { name: 'head', kind: 'singleton', demand: { source: 'slurm' } } as const
  expect(describeUnrestored({ services: [head, worker] }, { machines })).toEqual([])
})
