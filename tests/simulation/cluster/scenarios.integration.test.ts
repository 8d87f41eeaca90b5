import { expect, test } from 'vitest'
import { MUTATIONS } from './mutations.ts'
import { dayApart } from './network-scenarios.ts'
import { FAULTY, MINUTE, submit, TWO_CLOUDS } from './scenario.ts'
import { SCENARIOS } from './scenarios.ts'
import { createSimulatedCluster } from './simulated-cluster.ts'

/**
 * The head's clock is right, ahead and behind; the first run speaks JSON, and only there ordinary machines replace evicted ones. In each,
 * one cloud takes a request twice, and the other does not. `npm run bench -- scenarios` has more seeds.
 */
const SEEDS = [1, 2, 3] as const
const [SEED] = SEEDS
/** Not each run needs each protection, but one of so many does. */
const SEARCHED = 30

test.each(Object.values({ ...SCENARIOS, dayApart }))('$name', async ({ run }) => {
  for (const seed of SEEDS) expect(await run(seed), `seed ${seed}`).toEqual([])
})

test('one seed gives one run, whether head and agents speak JSON or not', async () => {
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

test.each(MUTATIONS)('without $without, it would go wrong', async ({ tampering, scenario, firstSeed = SEED }) => {
  let problems: readonly string[] = []
  for (let seed = firstSeed; seed < firstSeed + SEARCHED && problems.length === 0; seed += 1)
    problems = await scenario.run(seed, tampering())
  expect(problems).not.toEqual([])
})
