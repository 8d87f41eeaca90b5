import { expect, test } from 'vitest'
import { MUTATIONS } from './mutations.ts'
import { SCENARIOS } from './scenarios.ts'

/** In each run, one cloud takes a request twice, and the other does not. `npm run bench -- scenarios` has more seeds. */
const SEED = 1
/** Not each run needs each protection, but one of so many does. */
const SEARCHED = 30

test.each(Object.values(SCENARIOS))('$name', async ({ run }) => {
  expect(await run(SEED)).toEqual([])
})

test.each(MUTATIONS)('without $without, it would go wrong', async ({ tampering, scenario, firstSeed = SEED }) => {
  let problems: readonly string[] = []
  for (let seed = firstSeed; seed < firstSeed + SEARCHED && problems.length === 0; seed += 1)
    problems = await scenario.run(seed, tampering())
  expect(problems).not.toEqual([])
})
