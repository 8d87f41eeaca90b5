import type { ApplySummary } from '@muster/protocol/wire/machines/machines.ts'
import { expect, test } from 'vitest'
import { describeOutcome } from '../../src/machines/apply-outcome.ts'

const summary = (outcome: ApplySummary['outcome'], notDone = 0): ApplySummary => ({
  outcome,
  notDone,
  finishedAt: '2026-01-01T00:00:00Z',
  changes: 1,
  warnings: 0,
  durationMs: 1,
})

test.each([
  ['applied', 'teal'],
  ['unchanged', 'teal'],
  ['rolled-back', 'red'],
  ['rollback-failed', 'red'],
  ['refused', 'red'],
] as const)('%s is shown in %s', (outcome, color) => {
  expect(describeOutcome(summary(outcome)).color).toBe(color)
})

test('a success with skipped steps is a warning and counts them', () => {
  expect(describeOutcome(summary('applied', 2))).toMatchObject({
    color: 'yellow',
    text: expect.stringContaining('2 steps'),
  })
  expect(describeOutcome(summary('applied', 1)).text).toContain('1 step was')
})

test('a machine on which a script failed is not shown as matching its context; a note changes nothing', () => {
  expect(describeOutcome({ ...summary('applied'), warnings: 1, failures: 1 })).toEqual({
    title: 'Applied, with failures',
    text: '1 step failed or timed out on this machine. See the warnings for details.',
    color: 'yellow',
  })
  expect(describeOutcome({ ...summary('applied'), warnings: 1, failures: 0 }).color).toBe('teal')
})

test('an interrupted apply is distinguished from a failed one, and shows what had been changed', () => {
  const cutOff = { ...summary('rolled-back'), changes: 4, errorCode: 'interrupted', startedAt: '2026-01-01T00:00:00Z' }
  expect(describeOutcome(cutOff)).toMatchObject({
    title: 'Interrupted and rolled back',
    text: expect.stringContaining('4 files and settings'),
    color: 'red',
  })
  expect(describeOutcome({ ...cutOff, outcome: 'rollback-failed' }).title).toContain('rollback incomplete')
})
