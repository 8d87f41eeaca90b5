import type { Endpoint, MemberView } from '@muster/mesh/mesh.ts'
import { expect, test } from 'vitest'
import { createFirstSeen } from '../../src/coordinator-sync/first-seen.ts'
import { type ConditionInputs, machineConditions } from '../../src/coordinator-sync/machine-conditions.ts'
import { EMPTY_STATE } from '../../src/lifecycle/agent-state.ts'
import { applyUpdates } from '../../src/lifecycle/apply-updates.ts'
import { type Backoff, backOffAfter } from '../../src/lifecycle/backoffs.ts'
import type { InstanceRecord } from '../../src/lifecycle/instance-record.ts'
import { DEFAULT_LIMITS } from '../../src/lifecycle/limits.ts'
import { toLaunchKey, usageOf } from '../../src/lifecycle/usage.ts'
import { SAMPLE_CLUSTER, sampleRecord } from '../lifecycle/sample-record.ts'

const PENDING = sampleRecord({ phase: 'pending' })
const JOINED = sampleRecord({ phase: 'joined', peer: 'peer' })

/** Returns a function that makes one report after another. */
function createReporter() {
  const firstSeen = createFirstSeen()
  return (record: InstanceRecord, now: number, change: Partial<ConditionInputs> = {}) =>
    machineConditions({
      ...{ state: EMPTY_STATE, usage: usageOf(EMPTY_STATE, now, DEFAULT_LIMITS.userOf), limits: DEFAULT_LIMITS, now },
      services: [{ name: 'worker', kind: 'scalable', provides: [{ name: 'http', port: 80, probe: { type: 'tcp' } }] }],
      mesh: meshWith('passing'),
      assignments: { statusOf: () => undefined, isOutdated: () => false },
      observation: firstSeen.observe(SAMPLE_CLUSTER, now),
      ...change,
    })(record)
}

function meshWith(health: Endpoint['health'], status: MemberView['status'] = 'alive'): ConditionInputs['mesh'] {
  return {
    members: () => [{ peer: 'peer', status } as MemberView],
    resolve: () => [{ owner: 'peer', health } as Endpoint],
  }
}

test('a probe is pending until it has passed, and failing from its first failure after that', () => {
  const report = createReporter()
  const at = (seconds: number, health: Endpoint['health']) =>
    report(JOINED, seconds * 1000, { mesh: meshWith(health) }).map(({ type, since }) => [
      type,
      Date.parse(since) / 1000,
    ])
  report(PENDING, 0)
  expect([at(1, 'unknown'), at(2, 'failing'), at(3, 'passing'), at(4, 'failing'), at(5, 'failing')]).toEqual([
    [['probe-pending', 1]],
    [['probe-pending', 1]],
    [],
    [['probe-failing', 4]],
    [['probe-failing', 4]],
  ])
})

test('a machine that refuses the definition is reported with its version, as a condition that 0.5.0 knows', () => {
  const member = { peer: 'peer', status: 'alive', program: 'muster-agent 0.4.0', refusesDefinition: true } as MemberView
  const message = "its agent (muster-agent 0.4.0) refuses the cluster's definition"
  expect(createReporter()(JOINED, 0, { mesh: { members: () => [member], resolve: () => [] } })).toMatchObject([
    { type: 'context-outdated', message, refusesDefinition: true },
  ])
})

test('a machine that the agent cannot see is unreachable, even if the fault may be on this side', () => {
  for (const mesh of [meshWith('passing', 'gone'), undefined]) {
    expect(createReporter()(JOINED, 0, { mesh })).toMatchObject([{ type: 'unreachable' }])
  }
})

test.each<[Backoff['code'], string]>([
  ['invalid', 'launch-failed'],
  ['auth', 'launch-failed'],
  ['quota', 'launch-refused'],
  ['not-admitted', 'launch-blocked'],
])('after the error %s, the next machine has the condition %s', (code, type) => {
  const backoffs = backOffAfter(new Map(), { ...toLaunchKey(PENDING), code, message: 'no such image' }, 0, 0.5)
  expect(createReporter()(PENDING, 1, { state: { ...EMPTY_STATE, backoffs } })).toMatchObject([
    { type, message: `${code}: no such image` },
  ])
})

test('a launch that only waits for its turn is not blocked', () => {
  const conditionsWith = (limits: Partial<ConditionInputs['limits']>) =>
    createReporter()(PENDING, 0, { limits: { ...DEFAULT_LIMITS, ...limits } })
  expect(conditionsWith({ maxConcurrentRequests: 0, launchesPerMinute: 0 })).toEqual([])
  expect(conditionsWith({ machines: 0 })).toMatchObject([{ type: 'launch-blocked' }])
})

test('after a machine has never joined, the next one says so in words', () => {
  const booting = sampleRecord({ phase: 'booting', instance: 'vm', since: 0, dueAt: 0 })
  const { state } = applyUpdates(
    { ...EMPTY_STATE, records: new Map([[booting.name, booting]]) },
    [{ record: booting.name, event: { type: 'tick' } }],
    {
      ...{ now: 1000, bootTimeoutMs: 1000, isCreateRepeatable: true, agentTag: 'tag' },
      ...{ limits: DEFAULT_LIMITS, livenessTimeoutMs: 1000, randomness: 0.5 },
    },
  )
  expect(createReporter()(PENDING, 1001, { state })).toMatchObject([
    { type: 'not-joining', message: expect.stringContaining('never joined the cluster') },
  ])
})

test('a deletion that the cloud accepts but never finishes is reported', () => {
  const deleting = sampleRecord({ phase: 'deleting', instance: 'vm', since: 0 })
  expect(createReporter()(deleting, 60_000)).toEqual([])
  expect(createReporter()(deleting, 600_000)).toMatchObject([
    { type: 'delete-failing', message: expect.stringContaining('accepted the deletion but has not finished it') },
  ])
})
