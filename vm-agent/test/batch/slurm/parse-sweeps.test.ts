import { expect, test } from 'vitest'
import { parseSweepDemands } from '../../../src/batch/slurm/parse-sweeps.ts'

test("a sweep's demand expires, and cannot be set from another job's comment", () => {
  const text = ['7|1700000000|muster-run:12    ', '8|1699999000|muster-run:1', '9|1700000000|\n7|9|muster-run:1'].join(
    '\n',
  )
  expect([...parseSweepDemands(text, 1_700_000_100_000)]).toEqual([[7, 12]])
})

test("a canceled job's old comment does not lower its sweep's demand", () => {
  const text = '7|1700000000|muster-run:40\n7|1700000000|muster-run:1'
  expect([...parseSweepDemands(text, 1_700_000_100_000)]).toEqual([[7, 40]])
})
