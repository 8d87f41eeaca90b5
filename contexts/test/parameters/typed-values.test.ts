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
