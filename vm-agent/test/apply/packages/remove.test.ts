import { expect, test } from 'vitest'
import { findRoots } from '../../../src/apply/packages/remove.ts'

test('only a package that Muster has installed, and that is still there, is removed', () => {
  const installed = new Map(['htop', 'vim'].map((name) => [name, { provides: [] }])) as unknown as Parameters<
    typeof findRoots
  >[0]
  expect(findRoots(installed, ['htop', 'vim'], ['htop'])).toEqual(['htop'])
  expect(findRoots(installed, ['@group'], ['htop', 'gone'])).toEqual(['htop'])
})
