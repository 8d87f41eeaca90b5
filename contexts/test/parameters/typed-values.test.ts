import { expect, test } from 'vitest'
import { readTypedValues } from '../../src/parameters/typed-values.ts'

const POOL = '[parameters]\nworkers = integer\nkey = secret\n[cernvm]\nenvironment=A={{parameter.workers}}\n'
const read = (set: readonly string[], file?: string) => readTypedValues(POOL, { set, file })

test('values come from a file and from the command line, which takes precedence', () => {
  expect(read(['workers=8'], '# mine\n\nworkers = 4\nkey = a = b\r\n')).toEqual({ workers: '8', key: 'a = b' })
  expect(read([])).toEqual({})
})

test('secrets are rejected on the command line, and undeclared names are rejected everywhere', () => {
  expect(() => read(['key=hunter2'])).toThrow(/"key" is a secret/)
  expect(() => read(['wrokers=1'])).toThrow(/no parameter "wrokers"/)
  expect(() => read([], 'workers\n')).toThrow('Line 1 of the parameters file is not NAME=VALUE')
})

test.each([
  ['key="s3cret"', 's3cret'],
  ["key = ' a # b ' # mine", ' a # b '],
  [`key = '"a\\b"'`, '"a\\b"'],
  ['key = "a" and "b"', '"a" and "b"'],
  ['key = room #4', 'room #4'],
  ['key = #4', '#4'],
])('the line %s gives %s', (line, key) => {
  expect(read([], line)).toEqual({ key })
})

test('what may be a comment is neither dropped nor kept, and the command line is taken as it is', () => {
  expect(() => read([], 'key = hunter2 # mine')).toThrow(/^Line 1 of the parameters file has a "#" that may be/)
  expect(read(['workers="8" # a'])).toEqual({ workers: '"8" # a' })
})
