import type { DisabledSafeguard } from './disabled-safeguard.ts'
import { World } from './world.ts'

const FAULTS = { lostResponses: 0.3, refusals: 0.1, listDelayMs: 240_000, omissions: 0.1, badBoots: 0.05 }
/** One hour in steps of 5 s. */
const STEPS_PER_HOUR = 720
const MAX_EXTRA_HOURS = 4
const COUNT_CHANGES = 5

/**
 * Simulates one cluster that scales, changes its spec, drains machines, loses members and gets a new agent, while its
 * cloud injects faults and its agent crashes. Then lets it converge.
 *
 * @returns the problems found; empty if the cluster reached its desired state
 */
export function problemsOf(seed: number, disabledSafeguard?: DisabledSafeguard): readonly string[] {
  const world = new World(seed, FAULTS, disabledSafeguard)
  for (let phase = 0; phase < 3; phase += 1) {
    world.desired(world.random.integer(9), world.random.fraction() < 0.3 ? 'two' : 'one')
    world.drain(0.2)
    world.run(STEPS_PER_HOUR / 8, 0.1)
    for (const minutes of [1, 5, Infinity])
      if (world.random.fraction() < 0.3) world.partition(minutes * 60_000, world.randomMember())
    world.run(STEPS_PER_HOUR / 8, 0.1)
    if (world.random.fraction() < 0.1) world.replaceAgent()
  }
  // The desired count changes while machines are being launched.
  for (let change = 0; change < COUNT_CHANGES; change += 1) {
    world.desired(world.random.integer(9))
    world.run(1 + world.random.integer(4))
  }
  const desired = world.random.integer(9)
  world.desired(desired)
  world.run(2 * STEPS_PER_HOUR)
  // Several machines in a row may fail to boot, and each failure lengthens the backoff.
  for (
    let extraHours = 0;
    extraHours < MAX_EXTRA_HOURS && differencesFromDesired(world, desired).length > 0;
    extraHours += 1
  )
    world.run(STEPS_PER_HOUR)
  return [...world.violations, ...differencesFromDesired(world, desired)]
}

function differencesFromDesired(world: World, desired: number): readonly string[] {
  const expected = { head: desired === 0 ? 0 : 1, worker: desired }
  const actual = { head: world.joinedCount('head'), worker: world.joinedCount('worker') }
  const existingCount = world.cloud.existingMachines(world.now).length
  return [
    ...(actual.head === expected.head && actual.worker === expected.worker
      ? []
      : [`serving ${JSON.stringify(actual)}`]),
    ...(existingCount === expected.head + expected.worker
      ? []
      : [`${existingCount} machines exist, but ${desired} workers are desired`]),
  ]
}
