import { expect, test } from 'vitest'
import { hasSucceeded } from '../../../src/wire/machines/apply-result.ts'

const clean = { notDone: 0, failures: 0 } as const

test.each([
  ['applied', { outcome: 'applied', ...clean }, true],
  ['with nothing to change', { outcome: 'unchanged', ...clean }, true],
  ['that was undone as its owner wished', { outcome: 'undone', ...clean }, true],
  ['of an agent that does not count failures', { outcome: 'applied', notDone: 0 }, true],
  ['in which a script timed out', { outcome: 'applied', notDone: 0, failures: 1 }, false],
  ['that left something out', { outcome: 'applied', notDone: 1, failures: 0 }, false],
  ['that waits for its cluster', { outcome: 'waiting', ...clean }, false],
  ['that was taken back', { outcome: 'rolled-back', ...clean }, false],
] as const)('an apply %s is classified as success or failure', (_, summary, expected) => {
  expect(hasSucceeded(summary)).toBe(expected)
})
