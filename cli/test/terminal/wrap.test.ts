import { expect, test } from 'vitest'
import { wrapLine } from '../../src/terminal/wrap.ts'

test.each([
  [undefined, 'one two three'],
  [7, 'one two\n  three'],
  [2, 'one\n  two\n  three'],
])('a line wraps between words at %s columns', (columns, expected) => {
  expect(wrapLine('one two three', columns)).toBe(expected)
})
