import { expect, test } from 'vitest'
import { readContextSh } from '../../src/userdata/context-sh.ts'
import { splitLines } from '../../src/userdata/text.ts'

function read(text: string): Readonly<Record<string, string>> | undefined {
  const variables = readContextSh(splitLines(text))
  return variables && Object.fromEntries([...variables].map(([name, { value }]) => [name, value]))
}

test('values are parsed in any shell quoting, including across lines', () => {
  const text = `# Context\nDISK_ID='1'\nexport NAME="a \\"b\\" \\$c"\nKEY=plain\\ text'\n'"more"\n`
  expect(read(text)).toEqual({ DISK_ID: '1', NAME: 'a "b" $c', KEY: 'plain text\nmore' })
})

test('a text with anything other than assignments is not recognized', () => {
  for (const text of ['DISK_ID=1\necho hello\n', 'name=value\n', '', 'DISK_ID="1\n']) expect(read(text)).toBeUndefined()
})

test.each(['a', '\\a', 'a\\"', "'"])('an unterminated quote of %j is rejected in linear time', (piece) => {
  expect(read(`DISK_ID="${piece.repeat(300_000)}`)).toBeUndefined()
})
