import { expect, test } from 'vitest'
import { timeWords } from '../src/format/time.ts'

test('a time is told to the minute', () => {
  expect(timeWords('2026-12-24T03:17:52.533Z')).toBe('24 Dec 2026 03:17 UTC')
})
