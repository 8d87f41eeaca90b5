import { expect, test } from 'vitest'
import { formatReview } from '../../src/review/format-review.ts'

test('code is marked line by line, and long code is followed by the titles again', () => {
  const first = { title: 'Joins a cluster', text: 'Warning: none' }
  expect(formatReview({ items: [first], warnings: [] })).toBe(
    '\nCode and access:\n  Joins a cluster\n    | Warning: none',
  )
  for (const text of ['true\n'.repeat(100), 'x'.repeat(10_000)]) {
    expect(formatReview({ items: [first, { title: 'Script', text }], warnings: [] })).toMatch(
      /\n {2}Joins a cluster\n {2}Script$/,
    )
  }
})
