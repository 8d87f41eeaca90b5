import { expect, test } from 'vitest'
import { LANES, runInLanes } from './lanes.ts'
import { listNames, SUITES } from './system-tests.ts'

const EMULATED = 'tests/real-kernel/real-kernel.system.test.ts'
const MARKET = 'tests/browser/contexts/market.system.test.ts'
const YEAR = 'tests/up/year/year.system.test.ts'

test('everything runs once: two clusters at a time beside the smaller tests, and emulated clusters alone', async () => {
  const selection = { files: [EMULATED, YEAR, MARKET], suites: SUITES, options: [] }
  const loads: [name: string, load: { clusters: number; others: number }][] = []
  const busy = { clusters: 0, others: 0 }
  const occupy = async (names: readonly string[], lanes: number) => {
    const kind = names.every((name) => name === MARKET) ? 'others' : 'clusters'
    busy[kind] += lanes
    await new Promise(setImmediate)
    for (const name of names) loads.push([name, { ...busy }])
    busy[kind] -= lanes
  }
  await runInLanes(selection, { runFiles: occupy, runSuite: ({ name }) => occupy([name], 1) })
  expect(loads.map(([name]) => name).toSorted()).toEqual(listNames(selection).toSorted())
  expect(Math.max(...loads.map(([, { clusters }]) => clusters))).toBe(2)
  const alone = { clusters: 1, others: 0 }
  expect(Object.fromEntries(loads)).toMatchObject({ [YEAR]: LANES, [EMULATED]: alone, 'openstack-boot': alone })
})
