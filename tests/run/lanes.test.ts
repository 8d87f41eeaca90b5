import { expect, test } from 'vitest'
import { runInLanes } from './lanes.ts'
import { listNames, SUITES } from './system-tests.ts'

const KERNEL = 'tests/real-kernel/real-kernel.system.test.ts'
const YEAR = 'tests/up/year/year.system.test.ts'

test('everything runs once, two at a time at most, and emulated clusters run alone', async () => {
  const selection = { files: [KERNEL, YEAR], suites: SUITES, options: [] }
  const loads: [name: string, busyLanes: number][] = []
  let busyLanes = 0
  const occupy = async (names: readonly string[], lanes: number) => {
    busyLanes += lanes
    await new Promise(setImmediate)
    for (const name of names) loads.push([name, busyLanes])
    busyLanes -= lanes
  }
  await runInLanes(selection, { runFiles: occupy, runSuite: ({ name }) => occupy([name], 1) })
  expect(loads.map(([name]) => name).toSorted()).toEqual(listNames(selection).toSorted())
  expect(Math.max(...loads.map(([, lanes]) => lanes))).toBe(2)
  expect(Object.fromEntries(loads)).toMatchObject({ [YEAR]: 2, autonomy: 2, [KERNEL]: 1, 'openstack-boot': 1 })
})
