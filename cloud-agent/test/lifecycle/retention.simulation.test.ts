import { expect, test } from 'vitest'
import { dataProblemsOf } from '../../simulator/data-run.ts'
import { World } from '../../simulator/world.ts'
import { conditionOf } from '../../src/lifecycle/power.ts'

const SEEDS = 100
const RELIABLE = { lostResponses: 0, refusals: 0, listDelayMs: 0, omissions: 0, badBoots: 0 }
/** One hour in steps of 5 s. */
const HOUR = 720
const MINUTE = HOUR / 60

/** A running cluster with a stateful head and two workers. */
function runningCluster() {
  const world = new World(2, RELIABLE)
  world.isHeadStateful = true
  world.desired(2)
  world.run(HOUR / 3)
  const [{ name, instance = '' } = { name: '' }] = world.records('head')
  const record = () => world.state.records.get(name)
  return {
    ...{ world, name, instance, record },
    /** The state of the first head's instance; undefined once it is gone. */
    power: () => world.cloud.get(instance, world.now)?.state,
    generations: () => world.records('head').map(({ slot }) => slot.generation),
    condition() {
      const current = record()
      return current && conditionOf(current, world.state.unreachableSince.get(name), world.now)
    },
  }
}

test(`no data is deleted without a confirmation, whatever fails (${SEEDS} seeds)`, { tags: ['slow'] }, () => {
  for (let seed = 0; seed < SEEDS; seed += 1) expect(dataProblemsOf(seed), `seed ${seed}`).toEqual([])
})

test('the simulation fails if deletions need no confirmation', () => {
  const problems = [0, 1, 2, 3, 4].flatMap((seed) => dataProblemsOf(seed, 'confirmation'))
  expect(problems).toContainEqual(expect.stringContaining('without a confirmation'))
})

test('a head that is powered off is started again, however long the cloud refuses', () => {
  const { world, instance, power, condition, generations } = runningCluster()
  world.cloud.isRefusingPowerActions = true
  world.cloud.stop(instance)
  world.run(2 * HOUR)
  expect([power(), condition()]).toMatchObject(['stopped', { type: 'restarting', message: 'the host is down' }])
  world.cloud.isRefusingPowerActions = false
  world.run(7 * MINUTE)
  expect([power(), condition(), generations()]).toEqual(['running', undefined, [1]])
})

test('a drained head stays off until it is resumed', () => {
  const { world, name, instance, power, condition } = runningCluster()
  world.cordoned = new Set([name])
  world.run(MINUTE)
  world.cloud.stop(instance)
  world.run(HOUR)
  expect([power(), condition()?.type]).toEqual(['stopped', 'stopped'])
  world.cordoned = new Set()
  world.run(2 * MINUTE)
  expect(power()).toBe('running')
})

test.each(['silent', 'error'] as const)('a head that is %s is kept, and a restart is carried out once', (type) => {
  const { world, name, instance, condition, generations, record } = runningCluster()
  if (type === 'silent') world.partition(Infinity, name)
  else world.cloud.fail(instance)
  world.run(HOUR)
  expect([condition()?.type, generations()]).toEqual([type, [1]])
  world.control({ restarts: new Map([[name, world.now]]) })
  world.run(2 * MINUTE)
  const restartedAt = record()?.restartedAt
  expect([condition(), restartedAt]).toEqual([undefined, expect.any(Number)])
  world.run(HOUR / 4, 0.2)
  expect(record()?.restartedAt).toBe(restartedAt)
})

test('a head that the cloud confirms gone is replaced', () => {
  const { world, instance, generations } = runningCluster()
  world.cloud.delete(instance, world.now)
  world.run(HOUR / 3)
  expect([generations(), world.joinedCount('head')]).toEqual([[2], 1])
})

test('a head that never joins is replaced', () => {
  const world = new World(2, RELIABLE)
  world.isHeadStateful = true
  world.cloud.isImageBroken = true
  world.desired(1)
  world.run(MINUTE)
  world.cloud.isImageBroken = false
  world.run(HOUR)
  expect(world.records('head')).toMatchObject([{ phase: 'joined', slot: { generation: 2 } }])
})

test('an outdated head keeps running until its deletion is confirmed, and the confirmation spares its successor', () => {
  const { world, name, record, power, generations } = runningCluster()
  world.desired(2, 'two')
  world.run(HOUR)
  expect([power(), record()?.isOutdated]).toEqual(['running', true])
  world.control({ deleteData: new Set([name]) })
  world.run(HOUR / 3)
  expect([power(), generations()]).toEqual([undefined, [2]])
  world.desired(2, 'three')
  world.run(HOUR)
  expect([generations(), world.violations]).toEqual([[2], []])
})

test('a head that is no longer desired is stopped, and started when it is desired again', () => {
  const { world, power, condition, generations } = runningCluster()
  world.desired(0)
  world.run(HOUR)
  expect([power(), world.records('worker')]).toEqual(['stopped', []])
  expect(condition()).toMatchObject({ type: 'stopped', stopReason: 'removed' })
  world.desired(2)
  world.run(HOUR / 3)
  expect([power(), generations(), world.joinedCount('worker')]).toEqual(['running', [1], 2])
})

test.each([
  ['removed', []],
  ['made scalable', [{ isFixed: false, isSingleton: false, isStateful: false, count: 0 }]],
])('a head whose service is %s is stopped', (_, changes) => {
  const { world, power } = runningCluster()
  world.specs = world.specs.slice(0, 1).flatMap((head) => changes.map((change) => ({ ...head, ...change })))
  world.run(HOUR)
  expect(power()).toBe('stopped')
})

test('a head whose service becomes stateless is protected until its owner confirms', () => {
  const { world, name, power } = runningCluster()
  world.isHeadStateful = false
  world.desired(2)
  world.partition(30 * 60_000, name)
  world.run(HOUR)
  world.control({ deleteData: new Set([name]) })
  world.run(HOUR)
  expect(power()).toBe('running')
  world.partition(Infinity, name)
  world.run(HOUR)
  expect(power()).toBeUndefined()
})

test('a head that its owner stops stays off, even if it is powered on in the cloud', () => {
  const { world, name, instance, power, condition } = runningCluster()
  world.control({ stopped: new Set([name]) })
  world.run(MINUTE)
  expect(condition()).toMatchObject({ type: 'stopped', stopReason: 'owner' })
  world.cloud.start(instance)
  world.run(HOUR)
  expect(power()).toBe('stopped')
  world.control({ stopped: new Set() })
  world.run(MINUTE)
  expect(power()).toBe('running')
})

test('a head that a restored journal does not know is adopted', () => {
  const { world, name } = runningCluster()
  const backup = world.state
  world.control({ deleteData: new Set([name]) })
  world.run(HOUR / 3)
  const instances = world.records('head').map(({ instance }) => instance)
  world.replaceAgent(backup)
  world.run(HOUR)
  expect(world.records('head').map(({ instance }) => instance)).toEqual(instances)
})
