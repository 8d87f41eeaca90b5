import { sampleDeployment } from '@muster/cloud-agent/simulator/sample-deployment.ts'
import type { Instance } from '@muster/clouds/cloud/cloud.ts'
import { expect, test } from 'vitest'
import { desiredStateOf } from '../../src/deployments/desired-state.ts'
import type { Deployment } from '../../src/deployments/open-deployment.ts'
import { diffDesiredState } from '../../src/lifecycle/diff-desired-state.ts'
import { isDisposable } from '../../src/lifecycle/garbage-collection.ts'
import { type InstanceRecord, terminationOf } from '../../src/lifecycle/instance-record.ts'
import { nextRecord, type RecordEvent } from '../../src/lifecycle/next-record.ts'
import { machines } from '../deployments/signed-deployment.ts'
import { SAMPLE_CLUSTER, SAMPLE_INPUTS, sampleRecord } from './sample-record.ts'

const INPUTS = { now: 1_000_000, bootTimeoutMs: 900_000, isCreateRepeatable: true }
const HEAD = sampleRecord({
  ...{ slot: { service: 'head' }, phase: 'joined', peer: 'peer', instance: 'vm', address: '10.0.0.1' },
  ...{ isStateful: true, dataSince: 1000 },
})
const INSTANCE: Instance = {
  ...{ id: 'vm', tags: undefined, state: 'running' },
  ...{ failure: undefined, addresses: ['10.0.0.1'], createdAt: 0 },
}

function after(events: readonly RecordEvent[], from: InstanceRecord = HEAD): InstanceRecord {
  return events.reduce((record, event) => nextRecord(record, event, INPUTS).record, from)
}

/** The head after the agent has reconciled it with a deployment. */
function reconciled(change: Partial<Deployment>): InstanceRecord {
  const deployment = sampleDeployment({
    cluster: SAMPLE_CLUSTER,
    definition: { services: [{ name: 'head', kind: 'singleton' }], clouds: [{ name: 'here' }] },
    machines: [machines('head', 1)],
    ...change,
  })
  const desired = desiredStateOf(deployment, { flavors: [], hasSpot: false }, () => 0)
  return after(diffDesiredState(desired, [HEAD], SAMPLE_INPUTS).updates.map(({ event }) => event))
}

test.each(['scale-down', 'replaced', 'preempted', 'evicted', 'silent', 'unhealthy', 'stopped', 'failed'] as const)(
  'a machine with data is neither drained nor terminated as %s',
  (reason) => {
    const termination = terminationOf(reason)
    expect(after([{ type: 'drain', termination }, { type: 'drained' }, { type: 'terminate', termination }])).toBe(HEAD)
  },
)

test("the cloud's owner can delete a machine with data, and only she can undo her stop", () => {
  expect(after([{ type: 'terminate', termination: terminationOf('cloud-owner') }]).phase).toBe('deleting')
  const stopped = after([
    { type: 'power-off', reason: 'cloud-owner' },
    { type: 'power-off', reason: 'owner' },
    { type: 'power-on', reason: 'owner' },
    { type: 'reboot', requestedAt: 1 },
  ])
  expect(nextRecord(stopped, { type: 'seen', instance: INSTANCE }, INPUTS).effects).toEqual(['stop'])
  expect(after([{ type: 'power-on', reason: 'cloud-owner' }], stopped).power?.action).toBe('start')
})

test('a machine with data is given up only once the cloud confirms that its disk is gone', () => {
  expect(after([{ type: 'seen', instance: { ...INSTANCE, state: 'ending' } }]).phase).toBe('joined')
  expect(after([{ type: 'seen', instance: { ...INSTANCE, state: 'failed', isDestroyed: true } }]).phase).toBe(
    'deleting',
  )
  expect(after([{ type: 'confirmed-gone', instance: 'vm' }]).phase).toBe('deleting')
})

test('a duplicate from the launch is deleted, but neither a later copy nor its original', () => {
  const state = { records: new Map([[HEAD.name, HEAD]]), discarded: new Map() }
  const isDeleted = (createdAt: number, member: Instance) =>
    isDisposable(state, { name: HEAD.name, createdAt }, [member])
  expect(isDeleted(500, INSTANCE)).toBe(true)
  expect(isDeleted(5000, INSTANCE)).toBe(false)
  expect(isDeleted(500, { ...INSTANCE, createdAt: 5000 })).toBe(false)
  expect(isDeleted(500, { ...INSTANCE, addresses: [] })).toBe(false)
})

test('at its end time a cluster stops its head, unless the deletion of its data was confirmed', () => {
  const expired = { isTerminating: true, isExpired: true }
  expect(reconciled(expired)).toMatchObject({ phase: 'joined', stop: { reason: 'expired' } })
  expect(reconciled({ ...expired, deleteDataAtEnd: true }).phase).toBe('draining')
})

test('a confirmation covers only the machine that it names', () => {
  const deleted = { isTerminating: true }
  expect(reconciled({ ...deleted, deleteData: [HEAD.slot] }).phase).toBe('draining')
  for (const other of [{ generation: 2 }, { cloud: 'there' }, { slot: 1 }]) {
    expect(reconciled({ ...deleted, deleteData: [{ ...HEAD.slot, ...other }] }).stop?.reason).toBe('removed')
  }
})
