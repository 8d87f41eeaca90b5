import { expect, test } from 'vitest'
import { problemsOf } from '../../simulator/chaos-run.ts'
import type { DisabledSafeguard } from '../../simulator/disabled-safeguard.ts'
import { World } from '../../simulator/world.ts'

const SEEDS = 200
const FIRST_SEED = (Number(process.env['MUSTER_SEED'] ?? 1) - 1) * SEEDS
const RELIABLE = { lostResponses: 0, refusals: 0, listDelayMs: 0, omissions: 0, badBoots: 0 }
/** One hour in steps of 5 s. */
const HOUR = 720
const MINUTE = HOUR / 60

test('a reliable cloud converges on exactly the desired state, head first', () => {
  const world = new World(1, RELIABLE)
  world.desired(8)
  world.run(HOUR / 3)
  expect([world.joinedCount('head'), world.joinedCount('worker')]).toEqual([1, 8])
  expect(world.cloud.machines.size).toBe(9)
  world.desired(2)
  world.run(HOUR / 6)
  expect([world.joinedCount('worker'), world.cloud.existingMachines(world.now).length]).toEqual([2, 3])
  world.desired(0)
  world.run(HOUR / 6)
  expect([world.state.records.size, world.cloud.existingMachines(world.now).length]).toEqual([0, 0])
})

test(`converges on the desired state despite lost responses, incomplete lists and agent crashes (${SEEDS} seeds)`, {
  tags: ['slow'],
}, () => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed += 1) expect(problemsOf(seed), `seed ${seed}`).toEqual([])
})

test('an unreachable machine is replaced after three minutes and deleted after ten; a singleton is deleted first', () => {
  const world = new World(2, RELIABLE)
  world.desired(8)
  world.run(HOUR / 3)
  const silent = [...world.state.records.values()].filter(({ slot }) => slot.slot === 0)
  for (const { name } of silent) world.partition(Infinity, name)
  const zeros = () =>
    Array.from(world.state.records.values(), ({ slot }) => slot)
      .filter(({ slot }) => slot === 0)
      .map(({ service, generation }) => `${service} ${generation}`)
  world.run(MINUTE * 4)
  expect(zeros()).toEqual(['head 1', 'worker 1', 'worker 2'])
  world.run(MINUTE * 8)
  expect(zeros()).toEqual(['worker 2', 'head 2'])
  world.run(HOUR / 3)
  expect([world.joinedCount('head'), world.joinedCount('worker'), world.violations]).toEqual([1, 8, []])
  expect(world.cloud.existingMachines(world.now)).toHaveLength(9)
})

test('an agent that is cut off from all members changes nothing, and resumes when they are reachable again', () => {
  const world = new World(2, RELIABLE)
  world.desired(8)
  world.run(HOUR / 3)
  const before = new Set(world.state.records.keys())
  world.isCutOff = true
  world.run(HOUR)
  expect(world.state.alarm?.reason).toBe('many-silent')
  expect(new Set(world.state.records.keys())).toEqual(before)
  world.isCutOff = false
  world.desired(9)
  world.run(HOUR / 3)
  expect([world.state.alarm, world.joinedCount('worker')]).toEqual([undefined, 9])
  expect(before.isSubsetOf(new Set(world.state.records.keys()))).toBe(true)
})

test('two agents with the same key stop creating and deleting machines instead of fighting over them', () => {
  const machinesAfter = (isNoticed: boolean) => {
    const one = new World(1, RELIABLE)
    one.desired(4)
    one.run(HOUR / 3)
    const agents = [one, new World(3, RELIABLE, undefined, one)]
    for (const agent of agents) {
      if (isNoticed) agent.noticeDuplicateAgent()
      agent.desired(8)
    }
    for (let step = 0; step < HOUR / 6; step += 1) for (const agent of agents) agent.run(1)
    return one.cloud.machines.size
  }
  expect(machinesAfter(true)).toBe(5)
  expect(machinesAfter(false)).toBeGreaterThan(9)
})

test('skipping simulation steps without new input does not change the outcome', () => {
  const runOf = (isAlwaysStepped: boolean) => {
    const world = new World(4, {
      lostResponses: 0.3,
      refusals: 0.1,
      listDelayMs: 240_000,
      omissions: 0.1,
      badBoots: 0.1,
    })
    for (const workers of [6, 2, 7, 0, 3]) {
      world.desired(workers)
      for (let step = 0; step < HOUR / 4; step += 1) {
        // A new desired state object with the same content.
        if (isAlwaysStepped) world.desired(workers)
        world.run(1, 0.1)
      }
    }
    return [world.state, [...world.cloud.machines.values()], world.crashes, world.random.integer(1000)]
  }
  expect(runOf(false)).toEqual(runOf(true))
})

test.each<DisabledSafeguard>(['journal', 'lock', 'by-id'])(
  'the simulation fails without the safeguard "%s"',
  (missing) => {
    const seeds = Array.from({ length: SEEDS }, (_, seed) => seed)
    expect(seeds.some((seed) => problemsOf(seed, missing).length > 0)).toBe(true)
  },
)
