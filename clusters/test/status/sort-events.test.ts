import { expect, test } from 'vitest'
import { sortByTime } from '../../src/status/sort-events.ts'

test('what two agents have kept during an outage is merged, and events of one moment keep their order', () => {
  const arrived = [
    { at: '2026-01-31T12:00:10Z', text: 'drains' },
    { at: '2026-01-31T12:00:10Z', text: 'is deleted' },
    { at: '2026-01-31T12:00:05.500Z', text: 'its replacement has joined' },
  ]
  expect(sortByTime(arrived).map(({ text }) => text)).toEqual(['its replacement has joined', 'drains', 'is deleted'])
})
