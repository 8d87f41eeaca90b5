import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { deploymentProgress } from '../../src/status/deployment-progress.ts'

const NOW = '2026-01-31T12:00:00Z'
const DEFINITION: ClusterDefinition = {
  services: [
    { name: 'head', kind: 'singleton', context: 'head@2' },
    { name: 'worker', kind: 'scalable' },
  ],
  clouds: [{ name: 'north' }, { name: 'south' }],
}

const machine = (service: string, slot: number, fields: Partial<MachineReport> = {}): MachineReport => ({
  ...{ service, slot, generation: 0, since: NOW, addresses: [], phase: 'joined' },
  ...fields,
})
const head = (version: number, state: 'applying' | 'configured' | 'failed') =>
  machine('head', 0, { context: { name: 'head', version, state } })

function deploymentOf(machines: readonly MachineReport[], fields: Partial<Deployment> = {}, revision = 3): Deployment {
  const entry = { flavor: 'f', image: 'i', cloud: 'north' }
  return {
    ...{ revision: 3, state: 'running', definitionVersion: 1, changedAt: NOW },
    machines: [
      { service: 'head', count: 1, ...entry },
      { service: 'worker', count: 2, ...entry },
    ],
    clouds: [
      { name: 'north', isOnline: true, revision, machines: [...machines] },
      // This cloud has no machines, so its revision does not matter.
      { name: 'south', isOnline: false, machines: [] },
    ],
    ...fields,
  }
}

function progress(...given: Parameters<typeof deploymentOf>) {
  const { services, ...rest } = deploymentProgress(deploymentOf(...given), DEFINITION)
  const counts = services.map((one) => [
    one.service,
    one.desired,
    one.ready,
    one.starting,
    one.updating,
    one.failed,
    one.leaving,
  ])
  return { counts, ...rest }
}

const WORKERS = [machine('worker', 0), machine('worker', 1)]

test("a machine is ready once it has joined and applied the definition's context", () => {
  expect(progress([])).toMatchObject({
    counts: [
      ['head', 1, 0, 0, 0, 0, 0],
      ['worker', 2, 0, 0, 0, 0, 0],
    ],
    isDone: false,
  })
  expect(progress([head(2, 'applying'), ...WORKERS])).toMatchObject({
    counts: [
      ['head', 1, 0, 1, 0, 0, 0],
      ['worker', 2, 2, 0, 0, 0, 0],
    ],
    isDone: false,
  })
  expect(progress([head(1, 'configured'), ...WORKERS])).toMatchObject({
    counts: [['head', 1, 0, 0, 1, 0, 0], expect.anything()],
    isDone: false,
  })
  expect(progress([head(2, 'configured'), ...WORKERS])).toMatchObject({ isDone: true, isStuck: false })
})

test('a running machine counts as updating, not starting, while it applies a newer context', () => {
  const joined = { ...head(2, 'applying'), since: '2026-01-31T11:59:00Z' }
  expect(progress([joined, ...WORKERS]).counts[0]).toEqual(['head', 1, 0, 0, 1, 0, 0])
})

test('a deployment is not done while an agent has an older revision or machines are leaving', () => {
  const ready = [head(2, 'configured'), ...WORKERS]
  expect(progress(ready, {}, 2).isDone).toBe(false)
  expect(progress([...ready, machine('worker', 2, { phase: 'draining' })]).isDone).toBe(false)
  expect(progress([...ready, machine('old', 0)])).toMatchObject({ isDone: false })
})

test('a drained machine counts as done, regardless of its context', () => {
  const drained = machine('worker', 1, { maintenance: 'draining' })
  const { services, isDone } = deploymentProgress(
    deploymentOf([head(2, 'configured'), machine('worker', 0), drained]),
    DEFINITION,
  )
  expect([services[1], isDone]).toMatchObject([{ desired: 2, ready: 1, drained: 1 }, true])
})

test('a deployment is stuck when a context has failed and everything else is done', () => {
  expect(progress([head(2, 'failed'), ...WORKERS])).toMatchObject({ isDone: false, isStuck: true })
})

test('a terminating cluster has a desired count of zero', () => {
  expect(progress([machine('worker', 0)], { state: 'ending' })).toMatchObject({
    counts: [['worker', 0, 0, 0, 0, 0, 1]],
    isDone: false,
  })
  expect(progress([], { state: 'ending' })).toMatchObject({ counts: [], isDone: true })
})

test('per-cloud services are desired only while their cloud is open', () => {
  const definition = { ...DEFINITION, services: [{ name: 'proxy', kind: 'per-cloud', count: 2 } as const] }
  const machines = [{ service: 'proxy', cloud: 'south', count: 0, flavor: 'f', image: 'i' }]
  const desired = (state: 'closed' | 'open') => {
    const phase = { state, since: 0, failures: 0, why: '' }
    const clouds = [{ name: 'south', isOnline: true, revision: 3, machines: [], phase }]
    return deploymentProgress(deploymentOf([], { machines, clouds }), definition).services.map((one) => one.desired)
  }
  expect([desired('closed'), desired('open')]).toEqual([[], [2]])
})
