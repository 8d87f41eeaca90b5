import { expect, test } from 'vitest'
import { MUTATIONS } from './mutations.ts'
import { dayApart } from './network-scenarios.ts'
import { FAULTY, MINUTE, submit, TWO_CLOUDS } from './scenario.ts'
import { SCENARIOS } from './scenarios.ts'
import { createSimulatedCluster } from './simulated-cluster.ts'

/**
 * With these seeds, the head's clock is correct, ahead and behind. Only the first run uses JSON and replaces evicted
 * machines with on-demand ones. In each run, one cloud is not idempotent and the other is. MUSTER_SEED=4 runs
 * the next three.
 */
const SEEDS = [0, 1, 2].map((offset) => Number(process.env['MUSTER_SEED'] ?? 1) + offset)
const SEED = 1
/** Number of seeds to search. Not every run needs every safeguard, but at least one of these does. */
const SEARCHED = 30

test.each(Object.values({ ...SCENARIOS, dayApart }))('$name', async ({ run }) => {
  for (const seed of SEEDS) expect(await run(seed), `seed ${seed}`).toEqual([])
})

test('a seed produces the same run with or without JSON encoding', async () => {
  const machinesOf = async (seed: number, isEncoded: boolean) => {
    const travel = { lost: 0.1, repeated: 0.3, late: 0.1 }
    const cluster = createSimulatedCluster({ seed, isEncoded, definition: TWO_CLOUDS, faults: FAULTY, travel })
    submit(cluster, 10)
    await cluster.run(30 * MINUTE)
    cluster.stop()
    return cluster.sites.flatMap(({ world }) => [...world.cloud.machines.values()])
  }
  const machines = await machinesOf(SEED, true)
  expect(machines.length).toBeGreaterThan(10)
  expect(await machinesOf(SEED, false)).toEqual(machines)
  expect(await machinesOf(SEED + 1, true)).not.toEqual(machines)
})

test.each(MUTATIONS)('a scenario fails without $without', async ({ tampering, scenario, firstSeed = SEED }) => {
  let problems: readonly string[] = []
  for (let seed = firstSeed; seed < firstSeed + SEARCHED && problems.length === 0; seed += 1)
    problems = await scenario.run(seed, tampering())
  expect(problems).not.toEqual([])
})
