import { expect, test } from 'vitest'
import { describePassword, rowsOf, setCell, writtenPassword } from '../../src/context-form/entries.ts'

const USERS = 'alice:physics:$6$salt$hash,  bob::{{parameter.key}}'

test('a table has a row for each entry, and an edit changes only one cell', () => {
  expect(rowsOf(USERS, 'users')).toEqual([
    ['alice', 'physics', '$6$salt$hash'],
    ['bob', '', '{{parameter.key}}'],
  ])
  expect(setCell(USERS, 'users', { row: 1, column: 1, text: 'staff' })).toBe(USERS.replace('bob::', 'bob:staff:'))
  expect(setCell(USERS, 'users', { row: 2, column: 0, text: 'eve' })).toBe(`${USERS},  eve::`)
  expect(setCell('A=1', 'environment', { row: 0, column: 1, text: 'x=y' })).toBe('A=x=y')
  expect(setCell('A=1', 'environment', { row: 0, column: 1, text: '' })).toBe('A=')
})

test('a field cannot inject another field or entry', () => {
  expect(setCell(USERS, 'users', { row: 0, column: 0, text: 'a:b' })).toBeUndefined()
  expect(setCell(USERS, 'users', { row: 0, column: 0, text: 'a,b' })).toBeUndefined()
})

test('a password is written as a hash, unless it already is one or is filled in later', () => {
  const random = new Uint8Array(16)
  const hash = writtenPassword('correct horse', random)
  expect(hash).toMatch(/^\$6\$\.{16}\$[./0-9A-Za-z]{86}$/)
  expect(writtenPassword(hash, random)).toBe(hash)
  expect(writtenPassword('{{parameter.key}}', random)).toBe('{{parameter.key}}')
  expect(describePassword(hash)).toContain('hash')
  expect(describePassword('plain')).toContain('plain text')
})
