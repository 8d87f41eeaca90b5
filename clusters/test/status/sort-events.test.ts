import { expect, test } from 'vitest'
import { sortByTime } from '../../src/status/sort-events.ts'

test('merges the events that two agents buffered during an outage, and keeps the order of simultaneous events', () => {
  const arrived = [
    { at: '2026-01-31T12:00:10Z', text: 'drains' },
    { at: '2026-01-31T12:00:10Z', text: 'is deleted' },
    { at: '2026-01-31T12:00:05.500Z', text: 'its replacement has joined' },
  ]
  expect(sortByTime(arrived).map(({ text }) => text)).toEqual(['its replacement has joined', 'drains', 'is deleted'])
})
