import { expect, test } from 'vitest'
import { createDuplicateAgentDetector } from '../../src/coordinator-sync/duplicate-agent.ts'

test('an earlier run is not a duplicate agent; one seen between two requests is, until it is silent for 5 minutes', () => {
  const hasDuplicate = createDuplicateAgentDetector('mine')
  expect(hasDuplicate('earlier', 0)).toBe(false)
  expect(hasDuplicate('mine', 1000)).toBe(false)
  expect(hasDuplicate(undefined, 1500)).toBe(false)
  expect(hasDuplicate('other', 2000)).toBe(true)
  expect(hasDuplicate('mine', 3000)).toBe(true)
  expect(hasDuplicate('mine', 302_000)).toBe(false)
})
