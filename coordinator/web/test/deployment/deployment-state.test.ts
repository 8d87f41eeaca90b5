import { deploymentProgress } from '@muster/clusters/status/deployment-progress.ts'
import type { DeployedCloud, Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { stateOfDeployment } from '../../src/deployment/deployment-state.ts'

const AT = '2026-01-01T00:00:00Z'
const machine = (slot: number, phase: MachineReport['phase']): MachineReport => ({
  ...{ service: 'worker', slot, generation: 0, since: AT, addresses: [] },
  phase,
})
const definition = {
  services: [{ name: 'worker', kind: 'scalable' as const }],
  clouds: [{ name: 'cern' }],
}

/** State of a cluster with a desired count of two workers. */
function stateOf(phases: readonly MachineReport['phase'][], cloud: Partial<DeployedCloud> = {}, change = {}) {
  const machines = phases.map((phase, slot) => machine(slot, phase))
  const deployment: Deployment = {
    ...{ revision: 1, state: 'running', definitionVersion: 1, changedAt: AT },
    machines: [{ service: 'worker', cloud: 'cern', count: 2, flavor: 'small', image: 'debian' }],
    clouds: [{ name: 'cern', isOnline: true, revision: 1, machines, ...cloud }],
    ...change,
  }
  return stateOfDeployment(deployment, deploymentProgress(deployment, definition))
}

test('a deployment is shown as ready only if its agents are responding', () => {
  expect(stateOf(['joined', 'joined'])).toBe('ready')
  expect(stateOf(['joined', 'joined'], { isOnline: false })).toBe('silent')
  expect(stateOf([], { isOnline: false })).toBe('silent')
})

test('drained machines are reported and are not waited for', () => {
  const drained = { ...machine(1, 'joined'), maintenance: 'drained' as const }
  expect(stateOf([], { machines: [machine(0, 'joined'), drained] })).toBe('drained')
  expect(stateOf([], { machines: [machine(0, 'booting'), drained] })).toBe('growing')
})

test('starting machines are distinguished from those that are only leaving', () => {
  expect(stateOf(['joined', 'booting'])).toBe('growing')
  expect(stateOf(['joined'])).toBe('growing')
  expect(stateOf(['joined', 'joined', 'draining'])).toBe('shrinking')
  expect(stateOf(['deleting'], {}, { state: 'ending' })).toBe('ending')
})

test('a blocked machine does not count as starting', () => {
  const blocked = { ...machine(1, 'pending'), reason: 'the cluster is paused' }
  expect(stateOf([], { machines: [machine(0, 'joined'), blocked] })).toBe('waiting')
  expect(stateOf([], { machines: [machine(0, 'booting'), blocked] })).toBe('growing')
  expect(stateOf(['joined', 'pending'])).toBe('growing')
})
