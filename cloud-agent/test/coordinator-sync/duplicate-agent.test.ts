import { expect, test } from 'vitest'
import { createDuplicateAgentDetector } from '../../src/coordinator-sync/duplicate-agent.ts'

test('an earlier run is no rival; one that comes between two requests is, until it has been silent for 5 minutes', () => {
  const hasDuplicate = createDuplicateAgentDetector('mine')
  expect(hasDuplicate('earlier', 0)).toBe(false)
  expect(hasDuplicate('mine', 1000)).toBe(false)
  expect(hasDuplicate(undefined, 1500)).toBe(false)
  expect(hasDuplicate('other', 2000)).toBe(true)
  expect(hasDuplicate('mine', 3000)).toBe(true)
  expect(hasDuplicate('mine', 302_000)).toBe(false)
})
