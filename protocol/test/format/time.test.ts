import { expect, test } from 'vitest'
import { formatTime } from '../../src/format/time.ts'

test('a time is formatted to the minute', () => {
  expect(formatTime('2026-12-24T03:17:52.533Z')).toBe('24 Dec 2026 03:17 UTC')
})
