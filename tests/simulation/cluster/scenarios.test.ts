import { expect, test } from 'vitest'
import { MUTATIONS } from './mutations.ts'
import { SCENARIOS } from './scenarios.ts'

/** In each run, one cloud takes a request twice, and the other does not. `npm run bench -- scenarios` has more seeds. */
const SEED = 1
/** Not each run needs each protection, but one of these does. */
const LAST_SEED = 20

test.each(Object.values(SCENARIOS))('$name', async ({ run }) => {
  expect(await run(SEED)).toEqual([])
})

test.each(MUTATIONS)('without $without, it would go wrong', async ({ tampering, scenario }) => {
  let problems: readonly string[] = []
  for (let seed = SEED; seed <= LAST_SEED && problems.length === 0; seed += 1)
    problems = await scenario.run(seed, tampering())
  expect(problems).not.toEqual([])
})
