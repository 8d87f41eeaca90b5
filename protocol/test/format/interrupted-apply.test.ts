import { expect, test } from 'vitest'
import { formatInterruptedApply, interruptedApply } from '../../src/format/apply-result.ts'
import type { ApplySummary } from '../../src/wire/machines/machines.ts'

const cutOff = (fields: Partial<ApplySummary>): ApplySummary => ({
  ...{ finishedAt: '2026-11-28T10:05:00Z', startedAt: '2026-11-28T10:00:00Z', outcome: 'rolled-back', changes: 3 },
  ...{ warnings: 0, notDone: 0, durationMs: 0, errorCode: 'interrupted' },
  ...fields,
})

function text(fields: Partial<ApplySummary>): string {
  const interrupted = interruptedApply(cutOff(fields))
  return interrupted === undefined ? '' : formatInterruptedApply(interrupted)
}

test.each<[string, Partial<ApplySummary>, string]>([
  [
    'some changes, taken back',
    {},
    'It was interrupted after changing 3 files and settings (the last possibly only in part) by a power cut, a reset or a killed process. Everything was rolled back at the next start, so the machine is unchanged.',
  ],
  [
    'one change',
    { changes: 1 },
    'It was interrupted after changing one file or setting (possibly only in part) by a power cut, a reset or a killed process. Everything was rolled back at the next start, so the machine is unchanged.',
  ],
  [
    'no change',
    { changes: 0 },
    'It was interrupted before making any changes by a power cut, a reset or a killed process. The machine is unchanged.',
  ],
  [
    'not all taken back',
    { outcome: 'rollback-failed' },
    'It was interrupted after changing 3 files and settings (the last possibly only in part) by a power cut, a reset or a killed process. Not everything could be rolled back at the next start: check the machine before you use it.',
  ],
])(
  'an apply that was interrupted with %s reports its progress and what became of the changes',
  (_, fields, expected) => {
    expect(text(fields)).toBe(expected)
  },
)

test('an apply that failed by itself is not reported as interrupted', () => {
  expect(interruptedApply(cutOff({ errorCode: 'write-failed' }))).toBeUndefined()
})
