import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines, Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { isStateful } from '../../src/definition/stateful.ts'
import {
  type DeployedCluster,
  dataLossOfChange,
  dataLossOfDeletion,
  dataLossOfLostMachine,
  dataLossOfReplacement,
  formatDataLoss,
  hasOnlyKeptMachines,
  requireConfirmed,
  unconfirmedLosses,
} from '../../src/operations/data-loss.ts'

const HEAD: ClusterService = { name: 'head', kind: 'singleton' }
const SLOT = { service: 'head', cloud: 'a', slot: 0, generation: 3 }

function reported(...changes: readonly Partial<MachineReport>[]) {
  const machine = {
    name: 'head-0',
    service: 'head',
    slot: 0,
    generation: 3,
    phase: 'joined',
    hasData: true,
    since: '',
  } as const
  return { clouds: [{ name: 'a', machines: changes.map((change) => ({ ...machine, addresses: [], ...change })) }] }
}

function cluster(service: Partial<ClusterService> = {}, entry: Partial<DeployedMachines> = {}): DeployedCluster {
  return {
    definition: { services: [{ ...HEAD, ...service }], clouds: [{ name: 'a' }, { name: 'b' }] },
    machines: [{ service: service.name ?? 'head', cloud: 'a', count: 1, flavor: 'small', image: 'debian', ...entry }],
  }
}

test('singletons are stateful unless they opt out, and other fixed services if they opt in', () => {
  const kinds = ['singleton', 'per-cloud', 'scalable'] as const
  expect(kinds.map((kind) => isStateful({ kind }))).toEqual([true, false, false])
  expect(kinds.map((kind) => isStateful({ kind, stateful: true }))).toEqual([true, true, false])
  expect(isStateful({ kind: 'singleton', stateful: false })).toBe(false)
})

test.each([
  ['nothing', cluster(), undefined],
  ['the context', cluster({ context: 'other' }), undefined],
  ['the flavor', cluster({}, { flavor: 'large' }), 'replaced'],
  ['the image', cluster({}, { image: 'alma' }), 'replaced'],
  ['the access', cluster({ access: 'public' }), 'replaced'],
  ['the cloud', cluster({}, { cloud: 'b' }), 'moved'],
  ['the count to 0', cluster({}, { count: 0 }), 'deleted'],
  ['the name', cluster({ name: 'login' }), 'deleted'],
  ['the kind to scalable', cluster({ kind: 'scalable' }), 'deleted'],
  ['the kind to per-cloud', cluster({ kind: 'per-cloud' }), 'unprotected'],
  ['it to stateless', cluster({ stateful: false }), 'unprotected'],
  ['it to stateless with another image', cluster({ stateful: false }, { image: 'alma' }), 'replaced'],
])('changing %s of a head', (_, after, cause) => {
  const expected = cause === undefined ? [] : [{ name: 'head-0', machine: SLOT, cause }]
  expect(dataLossOfChange(reported({}), cluster(), after)).toEqual(expected)
})

test('a lower count destroys the highest slots', () => {
  const losses = dataLossOfChange(reported({}, { slot: 1 }), cluster({ count: 2 }, { count: 2 }), cluster())
  expect(losses.map(({ machine }) => machine.slot)).toEqual([1])
})

test('machines without data, and those that an earlier change has left behind, need no confirmation', () => {
  const others = reported({ hasData: false }, { phase: 'draining' }, { service: 'old' }, { isOutdated: true })
  expect(dataLossOfChange(others, cluster(), cluster({}, { image: 'alma' }))).toEqual([])
  expect(dataLossOfDeletion(others).map(({ machine }) => machine.service)).toEqual(['old', 'head'])
})

test('the message says what is destroyed', () => {
  const after = cluster({}, { image: 'alma' })
  expect(dataLossOfChange(reported({}), cluster({}), after).map(formatDataLoss)).toEqual([
    'head-0 in a is replaced: its disk is destroyed, with all files on it.',
  ])
})

test("a confirmation for a machine's predecessor does not count", () => {
  const losses = dataLossOfDeletion(reported({}))
  expect(() => requireConfirmed(losses, [{ ...SLOT, generation: 2 }])).toThrow('destroy the data on head-0')
  expect(() => requireConfirmed(losses, [SLOT])).not.toThrow()
})

test('a deletion needs a confirmation for each machine with data, until it is ending with one for that machine', () => {
  const { clouds } = reported({}, { slot: 1 }, { slot: 2, phase: 'deleting' })
  const slotsOf = (change: object) =>
    unconfirmedLosses({ state: 'ending', clouds, deleteData: [SLOT], ...change } as Deployment).map(
      ({ machine }) => machine.slot,
    )
  expect(slotsOf({})).toEqual([1])
  expect(slotsOf({ state: 'running' })).toEqual([0, 1])
  expect(slotsOf({ clouds: clouds.map((cloud) => ({ ...cloud, ending: 'written-off' })) })).toEqual([])
})

test('a replacement destroys only the named machine, and has no successor if its slot is gone', () => {
  const lossesOf = (slot: number) =>
    dataLossOfReplacement(reported({}, { slot: 1 }), cluster(), (machine) => machine.slot === slot)
  expect([lossesOf(0), lossesOf(1)]).toMatchObject([[{ machine: SLOT, cause: 'replaced' }], [{ cause: 'deleted' }]])
})

test("one machine's pending replacement does not cover the loss of another, or its own deletion", () => {
  const machines = reported({ isOutdated: true }, { slot: 1 })
  const lossesOf = (entry: Partial<DeployedMachines>) =>
    dataLossOfChange(machines, cluster({ count: 2 }, { count: 2 }), cluster({ count: 2 }, { count: 2, ...entry })).map(
      ({ machine }) => machine.slot,
    )
  expect([lossesOf({ flavor: 'large' }), lossesOf({ count: 0 })]).toEqual([[1], [0, 1]])
})

test('replacing a lost head in another cloud loses its data, and no other machine', () => {
  const { definition, machines } = cluster()
  const all = [...machines, ...machines.map((entry) => ({ ...entry, cloud: 'b', count: 0 }))]
  const deployment = {
    ...reported({}, { service: 'database' }, { generation: 2, hasData: false }),
    revision: 1,
    machines: all,
  }
  expect(dataLossOfLostMachine(deployment, definition, { service: 'head', cloud: 'b' })).toEqual([
    { name: 'head-0', machine: SLOT, cause: 'moved' },
  ])
})

test('a cluster has only kept machines if all of them hold data and are stopped, and none is just asleep', () => {
  const kept = { condition: { type: 'stopped', since: '', stopReason: 'removed' } } as const
  expect([hasOnlyKeptMachines(reported(kept)), hasOnlyKeptMachines(reported())]).toEqual([true, false])
  for (const other of [
    {},
    { ...kept, hasData: false },
    { condition: { ...kept.condition, stopReason: 'asleep' } },
  ] as const)
    expect(hasOnlyKeptMachines(reported(kept, other))).toBe(false)
})

test('a per-cloud machine with data needs a confirmation at a count of 0, unless the head starts it on demand', () => {
  const lossesWith = (kind: 'per-cloud' | 'singleton', others: readonly object[]) => {
    const withCount = (count: number): DeployedCluster => {
      const { definition, machines } = cluster({ kind, stateful: true }, { count })
      return {
        definition: { ...definition, services: [...definition.services, ...(others as ClusterService[])] },
        machines,
      }
    }
    return dataLossOfChange(reported({}), withCount(1), withCount(0)).length
  }
  const overflowing = [
    { name: 'queue', kind: 'singleton', demand: {} },
    { name: 'cache', kind: 'per-cloud' },
  ]
  expect([lossesWith('per-cloud', []), lossesWith('per-cloud', overflowing)]).toEqual([1, 0])
  expect(lossesWith('singleton', overflowing)).toBe(1)
})
