import { expect, test } from 'vitest'
import { compareOnTrace, TRACE_CASES } from './trace-figures.ts'

const SEEDS = [2101, 2102, 2103, 2104, 2105]

test.each(TRACE_CASES)('$name: machine usage and wait times stay within their limits', { tags: ['slow'] }, (one) => {
  const { judged } = compareOnTrace(one, SEEDS)
  expect(judged).toHaveLength(Object.keys(one.limits).length)
  for (const { measure, measured, limit } of judged) expect(measured, measure).toBeLessThanOrEqual(limit)
})
