import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { sampleDeployment } from '../../simulator/sample-deployment.ts'
import { dependentsOf } from '../../src/deployments/dependents.ts'
import { desiredStateOf } from '../../src/deployments/desired-state.ts'
import type { Deployment } from '../../src/deployments/open-deployment.ts'
import { EMPTY_STATE } from '../../src/lifecycle/agent-state.ts'
import { diffDesiredState } from '../../src/lifecycle/diff-desired-state.ts'
import type { SendToPeer } from '../../src/mesh/peer-agents.ts'
import { createRemoteDependents } from '../../src/provisioning/remote-dependents.ts'
import { SAMPLE_CLUSTER, SAMPLE_INPUTS, sampleRecord } from '../lifecycle/sample-record.ts'

const MINUTE = 60_000
const DEFINITION: ClusterDefinition = {
  services: [
    { name: 'head', kind: 'singleton', stateful: false },
    { name: 'worker', kind: 'scalable', dependsOn: ['head'], drainSeconds: 3600 },
  ],
  clouds: [{ name: 'here' }, { name: 'there', agents: [{ peer: 'other', addresses: [] }] }],
}
const DRAINING = { ending: 'waiting', machines: [{ service: 'worker', phase: 'draining' }] }

/** A head whose cluster is being deleted. `peer.report` is what the other cloud's agent responds, if it does. */
function start(report: object | undefined, change: Partial<Deployment> = {}) {
  const clock = createVirtualClock()
  const peer = { report }
  const deployment = sampleDeployment({
    cluster: SAMPLE_CLUSTER,
    definition: DEFINITION,
    isTerminating: true,
    ...change,
  })
  const head = sampleRecord({ slot: { service: 'head', cloud: 'here' }, phase: 'joined', isSingleton: true })
  const remote = createRemoteDependents({
    clock,
    changeNotifier: createNotifier(),
    reconciler: { state: () => ({ ...EMPTY_STATE, records: new Map([[head.name, head]]) }) },
    sendToPeer: (async () => peer.report && { type: 'report', cloud: peer.report }) as SendToPeer,
    deployments: () => new Map([[SAMPLE_CLUSTER, deployment]]),
  })
  const stopper = new AbortController()
  const ended = remote.service.run({ signal: stopper.signal, ready: () => undefined })
  onTestFinished(async () => {
    stopper.abort()
    await ended
  })
  const isHeadRemovedAfter = async (ms: number) => {
    await clock.advance(ms)
    const desired = desiredStateOf(deployment, { flavors: [], hasSpot: false }, () => 0)
    const neededElsewhere = remote.neededElsewhere(deployment)
    const { updates } = diffDesiredState({ ...desired, neededElsewhere }, [head], SAMPLE_INPUTS)
    return updates.some(({ event }) => event.type === 'drain')
  }
  return { peer, isHeadRemovedAfter }
}

test("a deleted cluster's head stays until the workers of other clouds have drained, also if their agent restarts", async () => {
  const { peer, isHeadRemovedAfter } = start(DRAINING)
  expect([await isHeadRemovedAfter(0), await isHeadRemovedAfter(10 * MINUTE)]).toEqual([false, false])
  peer.report = undefined
  expect(await isHeadRemovedAfter(MINUTE / 2)).toBe(false)
  peer.report = DRAINING
  expect(await isHeadRemovedAfter(10 * MINUTE)).toBe(false)
  peer.report = { ending: 'waiting', machines: [{ service: 'worker', phase: 'deleting' }] }
  expect(await isHeadRemovedAfter(3000)).toBe(true)
})

test.each([
  ['is away', undefined, 1],
  ['never gets the deletion', { machines: [{ service: 'worker', phase: 'joined' }] }, 1],
  ['reports a draining worker forever', DRAINING, 61],
])('it goes in the end if the other agent %s', async (_what, report, minutes) => {
  const { isHeadRemovedAfter } = start(report)
  expect([await isHeadRemovedAfter(minutes * MINUTE - 1000), await isHeadRemovedAfter(2000)]).toEqual([false, true])
})

test.each([
  ['draining', false],
  ['deleting', true],
] as const)('with a worker in its own cloud that is %s, it drains: %s', (phase, isDrained) => {
  const deployment = sampleDeployment({ cluster: SAMPLE_CLUSTER, definition: DEFINITION, isTerminating: true })
  const head = sampleRecord({ slot: { service: 'head', cloud: 'here' }, phase: 'joined', isSingleton: true })
  const worker = sampleRecord({ slot: { service: 'worker', cloud: 'here' }, phase })
  const desired = desiredStateOf(deployment, { flavors: [], hasSpot: false }, () => 0)
  const { updates } = diffDesiredState(desired, [head, worker], SAMPLE_INPUTS)
  expect(updates.some(({ record, event }) => record === head.name && event.type === 'drain')).toBe(isDrained)
})

test('a head does not wait if only its own cloud is removed from the cluster', async () => {
  expect(await start(undefined, { isDismissed: true }).isHeadRemovedAfter(0)).toBe(true)
})

test("every service needs the home's, except those that it depends on itself", () => {
  const services: ClusterDefinition['services'] = [
    { name: 'store', kind: 'singleton', volumes: [{ name: 'home', sizeGiB: 1 }], dependsOn: ['proxy'] },
    { name: 'proxy', kind: 'per-cloud', dependsOn: ['dns'] },
    { name: 'dns', kind: 'singleton' },
    { name: 'worker', kind: 'scalable' },
  ]
  expect(dependentsOf({ services, home: { volume: 'home' } }, 'store')).toEqual(['worker'])
  expect([dependentsOf({ services }, 'store'), dependentsOf({ services }, 'dns')]).toEqual([[], ['proxy']])
})
