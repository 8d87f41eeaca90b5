import { expect, test } from 'vitest'
import { createRealMesh } from './real-mesh.ts'
import { SCENARIOS } from './scenarios.ts'

const REQUESTED_SEED = process.env['MUSTER_SEED']
/** With seed 3, the coordinator is down and the head's clock is two minutes behind. */
const SEED = Number(REQUESTED_SEED ?? 3)
const SELECTED = REQUESTED_SEED === undefined ? [SCENARIOS.lateCloud, SCENARIOS.blindAgent] : Object.values(SCENARIOS)

test.each(SELECTED)('with the real mesh core: $name', { tags: ['slow'] }, async ({ run }) => {
  expect(await run(SEED, { createMesh: createRealMesh })).toEqual([])
})
