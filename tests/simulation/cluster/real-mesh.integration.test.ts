import { expect, test } from 'vitest'
import { createRealMesh } from './real-mesh.ts'
import { SCENARIOS } from './scenarios.ts'

// `npm run bench -- mesh-scenarios` runs all scenarios. With seed 3, the coordinator is down and the head's clock is
// two minutes behind.
test.each([SCENARIOS.lateCloud, SCENARIOS.blindAgent])(
  'with the real mesh core: $name',
  { tags: ['slow'] },
  async ({ run }) => {
    expect(await run(3, { createMesh: createRealMesh })).toEqual([])
  },
)
