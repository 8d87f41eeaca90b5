import { expect, test } from 'vitest'
import { entryLink, readLinkedValues, usableValues } from '../../src/market/entry-link.ts'

const TEXT = `[parameters]
workers = integer
workers.maximum = 64
site = text
pool-password = secret
owner = users
`

test('a link round-trips arbitrary values', () => {
  const values = { site: 'a&b=c #1 ü', workers: '8' }
  const link = entryLink('https://muster.test/', 'alice', 'my desk', values)
  expect(link).toMatch(/^https:\/\/muster\.test\/market\/alice\/my%20desk#site=/)
  expect(readLinkedValues(new URL(link).hash)).toEqual(values)
  expect(entryLink('https://muster.test', 'alice', 'desk', {})).toBe('https://muster.test/market/alice/desk')
  expect(readLinkedValues('')).toEqual({})
})

test('a context accepts valid values, but no secrets or undeclared names', () => {
  const linked = { workers: '8', site: 'CERN', 'pool-password': 'known to all', owner: 'eve:eve:x', other: 'x' }
  expect(usableValues(TEXT, linked)).toEqual({ workers: '8', site: 'CERN' })
  expect(usableValues(TEXT, { workers: '65' })).toEqual({})
  expect(usableValues(TEXT, readLinkedValues('#constructor=1&__proto__=2'))).toEqual({})
})
