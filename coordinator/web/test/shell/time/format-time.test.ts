import { expect, test } from 'vitest'
import { describePause } from '../../../src/shell/time/format-time.ts'

test('a duration is shown in its two most significant units', () => {
  expect([44, 584, 86_399].map(describePause)).toEqual(['44 s', '9 min 44 s', '23 h 59 min'])
})
