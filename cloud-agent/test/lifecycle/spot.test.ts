import type { CloudErrorCode } from '@muster/clouds/cloud/cloud-error.ts'
import type { SpotSpec } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { type AgentState, EMPTY_STATE, nextState, type StateEvent } from '../../src/lifecycle/agent-state.ts'
import type { CapacityType, InstanceRecord } from '../../src/lifecycle/instance-record.ts'
import { DEFAULT_LIMITS } from '../../src/lifecycle/limits.ts'
import type { RecordEvent } from '../../src/lifecycle/next-record.ts'
import { SAMPLE_CLUSTER, SAMPLE_SERVICE } from './sample-record.ts'

/** The state of an agent that launches workers. Each event advances time by one millisecond. */
class Workers {
  /** The first list has completed and was empty. */
  state: AgentState = { ...EMPTY_STATE, orphans: new Map() }
  now = 1000

  /** Sets the desired worker count and launches whatever is allowed. */
  setDesired(count: number, spot: SpotSpec | undefined): this {
    const services = [{ ...SAMPLE_SERVICE, count, ...(spot === undefined ? {} : { spot }) }]
    const desired = { cluster: SAMPLE_CLUSTER, cloud: 'here', services, cordoned: new Set<string>() }
    return this.dispatch({ type: 'desired-state', desired, readiness: { isReady: () => true } }).dispatch({
      type: 'tick',
    })
  }

  dispatch(event: StateEvent): this {
    this.now += 1
    const rules = {
      now: this.now,
      randomness: 0.5,
      bootTimeoutMs: 900_000,
      isCreateRepeatable: true,
      livenessTimeoutMs: 180_000,
      agentTag: 'me',
    }
    this.state = nextState(this.state, event, { ...rules, limits: DEFAULT_LIMITS }).state
    return this
  }

  /** Dispatches an event to at most `most` records in a phase. */
  dispatchFor(phase: InstanceRecord['phase'], event: RecordEvent, most = Infinity): this {
    const names = this.records(phase).map(({ name }) => name)
    for (const record of names.slice(0, most)) this.dispatch({ type: 'record', update: { record, event } })
    return this
  }

  records(phase?: InstanceRecord['phase']): readonly InstanceRecord[] {
    return [...this.state.records.values()].filter((record) => phase === undefined || record.phase === phase)
  }

  capacityTypes(phase?: InstanceRecord['phase']): readonly CapacityType[] {
    return this.records(phase)
      .map(({ capacityType }) => capacityType)
      .sort()
  }
}

const refused = (code: CloudErrorCode): RecordEvent => ({ type: 'refused', failure: { code, message: 'none left' } })

test.each([
  [undefined, 4, 0],
  [{ share: 0 }, 4, 0],
  [{ share: 0.8 }, 1, 0],
  [{ share: 0.8 }, 4, 3],
  [{ share: 0.8 }, 5, 4],
  // 0.29 · 100 is slightly less than 29 in floating point.
  [{ share: 0.29 }, 100, 29],
  [{ share: 1 }, 4, 4],
])('with %j, %i workers include %i on spot', (spot, count, expected) => {
  const workers = new Workers().setDesired(count, spot)
  expect(workers.records().filter(({ capacityType }) => capacityType === 'spot')).toHaveLength(expected)
  // Scaling up one at a time gives the same result.
  const slow = new Workers()
  for (let next = 1; next <= count; next += 1) slow.setDesired(next, spot)
  expect(slow.records().filter(({ capacityType }) => capacityType === 'spot')).toHaveLength(expected)
})

test.each(['capacity', 'quota'] as const)(
  'falls back to on-demand machines when spot is unavailable (%s) and fallback is enabled',
  (code) => {
    const spot = { share: 1, fallback: true }
    const workers = new Workers().setDesired(8, spot)
    expect(workers.capacityTypes('requested')).toEqual(Array.from({ length: 5 }, () => 'spot-first'))
    workers.dispatchFor('requested', refused(code), 1).dispatchFor('deleting', { type: 'released' }).setDesired(8, spot)
    // The four requested before the refusal continue. The pending ones are requested as on-demand.
    expect(workers.capacityTypes('requested')).toEqual([
      'on-demand',
      'spot-first',
      'spot-first',
      'spot-first',
      'spot-first',
    ])
    workers.dispatchFor('requested', { type: 'created', instance: 'vm' }).setDesired(8, spot)
    expect(workers.records()).toHaveLength(8)
  },
)

test('without fallback, spot workers wait for capacity and on-demand workers do not', () => {
  const spot = { share: 0.5 }
  const workers = new Workers().setDesired(2, spot)
  // Spot workers are requested first.
  workers
    .dispatchFor('requested', refused('capacity'), 1)
    .dispatchFor('deleting', { type: 'released' })
    .setDesired(2, spot)
  expect([workers.capacityTypes('pending'), workers.capacityTypes('requested')]).toEqual([['spot'], ['on-demand']])
  workers.now += 30 * 60_000
  expect(workers.dispatch({ type: 'tick' }).capacityTypes('requested')).toEqual(['on-demand', 'spot'])
})

test('a spot machine that is evicted after joining is replaced immediately', () => {
  const workers = new Workers()
    .setDesired(1, { share: 1 })
    .dispatchFor('requested', { type: 'created', instance: 'vm' })
  workers.dispatchFor('booting', { type: 'joined', peer: 'peer', address: undefined, isWorker: true })
  const failure = { code: 'capacity', message: 'Server.SpotInstanceTermination' } as const
  const instance = { id: 'vm', tags: undefined, state: 'failed', failure, addresses: [], createdAt: 0 } as const
  workers.dispatchFor('joined', { type: 'seen', instance }).setDesired(1, { share: 1 })
  expect(workers.capacityTypes('requested')).toEqual(['spot'])
})
