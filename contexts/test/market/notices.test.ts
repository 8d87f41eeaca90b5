import { expect, test } from 'vitest'
import { formatDeprecation } from '../../src/market/notices.ts'

test("the owner's message and the suggested replacement are separate sentences", () => {
  const successor = { id: `ctx_${'0'.repeat(26)}`, owner: 'alice', name: 'atlas-25' }
  expect(formatDeprecation({ reason: 'ATLAS has left this release', successor })).toBe(
    'ATLAS has left this release. Use alice/atlas-25 instead.',
  )
  expect(formatDeprecation({ reason: 'It is old.' })).toBe('It is old.')
})
