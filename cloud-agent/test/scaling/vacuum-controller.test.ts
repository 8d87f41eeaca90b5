import { sampleDeployment } from '@muster/cloud-agent/simulator/sample-deployment.ts'
import type { VacuumUsage } from '@muster/protocol/wire/clusters/peer-agents.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { type AgentState, EMPTY_STATE, type StateEvent } from '../../src/lifecycle/agent-state.ts'
import { type InstanceRecord, terminationOf } from '../../src/lifecycle/instance-record.ts'
import { DEFAULT_LIMITS } from '../../src/lifecycle/limits.ts'
import type { SendToPeer } from '../../src/mesh/peer-agents.ts'
import { openScalingTargets } from '../../src/scaling/scaling-targets.ts'
import { scaleVacuumServices, shareOf } from '../../src/scaling/vacuum-controller.ts'
import { createVacuumPeers, vacuumUsageOf } from '../../src/scaling/vacuum-peers.ts'
import { machines } from '../deployments/signed-deployment.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'
import { createMemoryEntries } from './memory-entries.ts'

const PILOT = { name: 'worker', kind: 'scalable', max: 20, vacuum: true, fizzleSeconds: 60 } as const
const CLUSTER = 'clu_1'
const isLost = ({ name }: InstanceRecord) => name === 'lost'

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
      workers = scaling.workers,
    ) {
      state = { ...EMPTY_STATE, records: new Map(records.map((record) => [record.name, record])) }
      const definition = { services: [PILOT], clouds: [{ name: 'here' }] }
      scaleVacuumServices(sampleDeployment({ definition, ...change }), {
        clock,
        scaling: { ...scaling, workers },
        reconciler: { state: () => state, isLost, dispatch: (event) => void reported.push(event) },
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

const proxy = (change: Partial<InstanceRecord>) => worker({ slot: { ...worker().slot, service: 'proxy' }, ...change })
const LEAVING = { phase: 'deleting', termination: terminationOf('stopped') } as const

test("pilots get what the cluster's other live machines leave of this cloud's own maximum", () => {
  const definition = {
    services: [PILOT],
    clouds: [
      { name: 'other', max: 0 },
      { name: 'here', max: 4 },
    ],
  }
  const others = [proxy({ name: 'proxy' }), proxy({ name: 'lost' }), proxy({ name: 'leaving', ...LEAVING })]
  const pilots = ['a', 'b', 'c'].map((name) => worker({ name }))
  expect(createCloud().fill([...others, ...pilots], { definition })).toBe(3)
  expect(createCloud().fill([...others, ...pilots.slice(2)], { definition })).toBe(2)
})

test('while pilots cannot work, those that run stay, and only the trial is launched', () => {
  const whyBlocked = (_cluster: string, _service: string, _now: number, record?: string) =>
    record === 'trial' ? undefined : 'the last workers were unusable'
  const pending = ['trial', 'waiting'].map((name) => worker({ name, phase: 'pending' }))
  const records = [worker({ name: 'running' }), ...pending, proxy({ name: 'proxy' })]
  const workers = { ...openScalingTargets(createMemoryEntries()).workers, whyBlocked }
  expect(createCloud().fill([...records, worker({ name: 'leaving', ...LEAVING })], {}, undefined, workers)).toBe(2)
})

test('above the share, a launch that is still pending is given up, and a leaving pilot is not replaced', () => {
  const definition = { services: [PILOT], clouds: [{ name: 'first' }, { name: 'here' }] }
  const records = [worker(), worker({ name: 'pending', phase: 'pending' }), worker({ name: 'leaving', ...LEAVING })]
  const peers = new Map([['first', { service: 'worker', count: 5, isBlocked: false }]])
  expect(createCloud().fill(records, { definition }, peers)).toBe(1)
})

test("a cloud reports the service's own live machines, and the launches that nothing blocks", () => {
  const definition = { services: [PILOT], clouds: [{ name: 'here' }] }
  const own = [worker(), worker({ name: 'pending', phase: 'pending' })]
  const records = [...own, worker({ name: 'lost' }), worker({ name: 'leaving', ...LEAVING }), proxy({ name: 'proxy' })]
  const state = { ...EMPTY_STATE, records: new Map(records.map((record) => [record.name, record])) }
  const usage = vacuumUsageOf(sampleDeployment({ definition, machines: [machines('worker', 0)] }), {
    clock: createVirtualClock(),
    scaling: openScalingTargets(createMemoryEntries()),
    reconciler: { state: () => state, isLost, bootTimeoutMs: () => 0, dispatch: () => undefined },
    catalogPoller: { current: () => undefined },
    launchPolicy: { limits: () => DEFAULT_LIMITS },
  })
  expect(usage).toEqual([{ service: 'worker', count: 2, isBlocked: false }])
})

test('another service that is blocked in a cloud causes no overflow, and a lost poll does not end one', async () => {
  const [clock, stop] = [createVirtualClock(), new AbortController()]
  const clouds = ['first', 'here'].map((name) => ({ name, agents: [{ peer: name, addresses: [] }] }))
  const deployment = sampleDeployment({ definition: { services: [PILOT], clouds } })
  const services = ['gpu', 'worker'].map((service) => ({ service, count: 0, isBlocked: service === 'gpu' }))
  const responses = [{ type: 'vacuum', services }]
  const sendToPeer = (async () => responses.pop()) as SendToPeer
  const peers = createVacuumPeers({ clock, sendToPeer, deployments: () => new Map([[CLUSTER, deployment]]) })
  const running = peers.service.run({ signal: stop.signal, ready: () => undefined }).catch(() => undefined)
  await clock.advance(15_000)
  expect([...peers.usageOf(CLUSTER, 'worker').values()]).toEqual([services[1]])
  stop.abort()
  await running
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
