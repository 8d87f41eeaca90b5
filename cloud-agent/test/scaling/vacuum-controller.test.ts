import { sampleDeployment } from '@muster/cloud-agent/simulator/sample-deployment.ts'
import type { VacuumUsage } from '@muster/protocol/wire/clusters/peer-agents.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { type AgentState, EMPTY_STATE, type StateEvent } from '../../src/lifecycle/agent-state.ts'
import { type InstanceRecord, terminationOf } from '../../src/lifecycle/instance-record.ts'
import { DEFAULT_LIMITS } from '../../src/lifecycle/limits.ts'
import { openScalingTargets } from '../../src/scaling/scaling-targets.ts'
import { scaleVacuumServices, shareOf } from '../../src/scaling/vacuum-controller.ts'
import { vacuumUsageOf } from '../../src/scaling/vacuum-peers.ts'
import { machines } from '../deployments/signed-deployment.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'
import { createMemoryEntries } from './memory-entries.ts'

const PILOT = { name: 'worker', kind: 'scalable', max: 20, vacuum: true, fizzleSeconds: 60 } as const
const CLUSTER = 'clu_1'

function createCloud(journal = createMemoryEntries()) {
  const clock = createVirtualClock()
  const scaling = openScalingTargets(journal)
  const reported: StateEvent[] = []
  const events: string[] = []
  let state: AgentState = EMPTY_STATE
  return {
    clock,
    reported,
    events,
    /** Runs one scaling decision. @returns the target count */
    fill(
      records: readonly InstanceRecord[],
      change: Parameters<typeof sampleDeployment>[0] = {},
      peers: ReadonlyMap<string, VacuumUsage> = new Map(),
    ) {
      state = { ...EMPTY_STATE, records: new Map(records.map((record) => [record.name, record])) }
      const definition = { services: [PILOT], clouds: [{ name: 'here' }] }
      scaleVacuumServices(sampleDeployment({ definition, ...change }), {
        clock,
        scaling,
        reconciler: { state: () => state, isLost: () => false, dispatch: (event) => void reported.push(event) },
        catalogPoller: { current: () => undefined },
        vacuumPeers: { usageOf: () => peers },
        events: { add: ({ text }) => void events.push(text) },
      })
      return scaling.of(CLUSTER)?.targets[0]?.count
    },
    end(before: InstanceRecord, services: readonly (typeof PILOT)[] = [PILOT]) {
      const after = { ...before, phase: 'deleting', termination: terminationOf('stopped') } as const
      scaling.fizzles.observe({ before, after }, services, clock.now())
    },
    forget: () => scaling.retryNow(CLUSTER),
  }
}

const worker = (change: Partial<InstanceRecord> = {}) => sampleRecord({ cluster: CLUSTER, phase: 'joined', ...change })

test('the pause after a fizzle survives a restart, and ends when the cluster is changed', () => {
  const journal = createMemoryEntries()
  const before = createCloud(journal)
  expect(before.fill([])).toBe(2)
  expect(before.events).toEqual([
    'Scaling worker 0 → 2: the first machines are checking for work; more launch once one stays busy for 60 s',
  ])
  before.end(worker({ since: before.clock.now() }))
  const after = createCloud(journal)
  expect(after.fill([])).toBe(0)
  after.forget()
  expect(after.fill([])).toBe(2)
})

test('a machine that powered off is deleted immediately', () => {
  const cloud = createCloud()
  const off = worker({ stoppedSince: 1 })
  cloud.fill([off, worker({ name: 'other' })])
  const event = { type: 'terminate', termination: terminationOf('stopped') }
  expect(cloud.reported).toEqual([{ type: 'record', update: { record: off.name, event } }])
})

test('a cloud that is being evacuated has a target of zero', () => {
  expect(createCloud().fill([worker()], { evacuatingClouds: ['here'] })).toBe(0)
})

test('machines above the share stay, unless the clouds together exceed "max" and its surge', () => {
  const definition = { services: [PILOT], clouds: [{ name: 'first' }, { name: 'here' }] }
  const records = Array.from({ length: 8 }, (_, index) => worker({ name: `worker-${index}` }))
  const countBeside = (count: number) =>
    createCloud().fill(records, { definition }, new Map([['first', { service: 'worker', count, isBlocked: false }]]))
  expect([0, 14, 20].map(countBeside)).toEqual([8, 8, 2])
})

test('a cloud without quota reports that it is blocked, although no launch has failed', () => {
  const deployment = sampleDeployment({
    definition: { services: [PILOT], clouds: [{ name: 'here' }] },
    machines: [machines('worker', 0)],
  })
  const isBlockedWith = (instances: number) =>
    vacuumUsageOf(deployment, {
      clock: createVirtualClock(),
      scaling: openScalingTargets(createMemoryEntries()),
      reconciler: { state: () => EMPTY_STATE, isLost: () => false, bootTimeoutMs: () => 0, dispatch: () => undefined },
      catalogPoller: {
        current: () => ({ flavors: [], images: [], quota: { instances, cpus: undefined, memoryMiB: undefined } }),
      },
      launchPolicy: { limits: () => DEFAULT_LIMITS },
    })[0]?.isBlocked
  expect([0, 1].map(isBlockedWith)).toEqual([true, false])
})

test('the maximum is divided among the clouds by weight and never exceeded', () => {
  const clouds = [
    { name: 'a', weight: 3 },
    { name: 'b', weight: 1 },
    { name: 'off', max: 0 },
    { name: 'c', weight: 3 },
  ]
  const sharesOf = (max: number, evacuatingClouds: readonly string[] = []) =>
    clouds.map(
      ({ name }) => shareOf({ max }, { definition: { services: [], clouds }, cloud: name, evacuatingClouds }).count,
    )
  expect(sharesOf(70)).toEqual([30, 10, 0, 30])
  expect(sharesOf(1)).toEqual([1, 0, 0, 0])
  expect(sharesOf(40, ['a'])).toEqual([0, 10, 0, 30])
  for (let max = 0; max < 50; max += 1) expect(sharesOf(max).reduce((sum, one) => sum + one)).toBe(max)
})

test('without weights, a cloud gets what exceeds the "max" of those before it, and the surge follows', () => {
  const clouds = [{ name: 'site', max: 10 }, { name: 'aws' }, { name: 'last' }]
  const shares = clouds.map(({ name }) =>
    shareOf({ max: 40 }, { definition: { services: [], clouds }, cloud: name, evacuatingClouds: [] }),
  )
  expect(shares).toEqual([
    { count: 10, surge: 1 },
    { count: 30, surge: 3 },
    { count: 0, surge: 0 },
  ])
})
