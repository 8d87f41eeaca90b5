import { expect, test } from 'vitest'
import { wrapHelp, wrapText } from '../../src/workstation/terminal/wrap.ts'

test.each([
  [undefined, 'one two three'],
  [7, 'one two\n  three'],
  [2, 'one\n  two\n  three'],
])('a line wraps between words at %s columns', (columns, expected) => {
  expect(wrapText('one two three', columns)).toBe(expected)
})

test('colors take no room', () => {
  expect(wrapText('\u001b[31mone\u001b[39m two three', 7)).toBe('\u001b[31mone\u001b[39m two\n  three')
})

test.each([
  ['Run', '"muster cluster list".'],
  ['Run', '"muster share cloud cern bob --money "200 EUR" --yes".'],
  ['Add one:', 'muster cloud add NAME'],
  ['Try:', 'ssh lab sudo systemctl restart slurmctld'],
  ['See', 'https://muster.example.org/help/first-cluster.html'],
])('%s %s can be pasted', (before, pasted) => {
  expect(wrapText(`${before} ${pasted}`, 16)).toBe(`${before}\n  ${pasted}`)
})

test('a sentence about a program, or with a stray quote, still wraps', () => {
  expect(wrapText('error: ssh has failed', 12)).toBe('error: ssh\n  has failed')
  expect(wrapText('"one two three', 8)).toBe('"one two\n  three')
})

test('a source line stays above its carets', () => {
  const excerpt = '  2 | one two three\n    |         ^^^^^'
  expect(wrapText(excerpt, 12)).toBe(excerpt)
})

test('an example that is too wide remains valid shell', () => {
  expect(wrapHelp('  muster share --money "200 EUR"  # Set a limit', 28)).toBe(
    '  # Set a limit\n  muster share \\\n    --money "200 EUR"',
  )
})
