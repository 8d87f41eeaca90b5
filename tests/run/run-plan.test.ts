import { expect, test } from 'vitest'
import type { Result } from './results.ts'
import { planRun } from './run-plan.ts'

const COUNTS = { ms: 1, endedAt: 0, passed: 1, skipped: 0, failed: [] }
const EARLIER: readonly Result[] = [
  { ...COUNTS, name: 'complete.test.ts', skips: [] },
  { ...COUNTS, name: 'root.test.ts', skips: [{ missing: ['root'], isSlow: false }] },
  { ...COUNTS, name: 'slow.test.ts', skips: [{ missing: [], isSlow: true }] },
]
const plan = (...argv: string[]) => planRun(argv, { isCi: true, isLinux: true, readResults: () => EARLIER })

test('slow tests run only on request, or when files are selected', () => {
  expect(plan('integration', '--project', 'unit').args).toEqual(['--project', 'unit', '--tagsFilter=!slow'])
  expect(plan('integration', '--slow').args).toEqual([])
  expect(plan('integration', 'tests/cli').args).toEqual(['tests/cli'])
})

test('a second run takes the tagged tests of every file that the first did not complete', () => {
  expect(plan('integration', '--skipped-in=results').args).toEqual(['--tagsFilter=*', 'root.test.ts', 'slow.test.ts'])
})

test('CI=true makes only the system tests strict', () => {
  const plans = [plan('integration'), plan('integration', '--strict'), plan('system')]
  expect(plans.map(({ isStrict }) => isStrict)).toEqual([false, true, true])
})

test('the command in a hint selects the same tests', () => {
  expect(plan('integration', '--project', 'unit', '--slow', 'cli', '-t', 'a b').command).toBe(
    "npm test -- --slow cli -t 'a b'",
  )
})
