import { describe, expect, test } from 'vitest'
import { READY_CONTEXTS } from '../../../src/contexts/editing/ready-contexts.ts'
import { analyzeContext } from '../../../src/editor/analyze-context.ts'

test('a new context can start from any built-in context', () => {
  expect(READY_CONTEXTS.length).toBeGreaterThanOrEqual(12)
})

describe('a starter context', () => {
  test.each(READY_CONTEXTS.map((context) => [context.name, context] as const))(
    '“%s” describes its purpose, has no problems and does something',
    (_, { title, summary, text }) => {
      expect(title).not.toBe('')
      expect(summary).not.toBe('')
      const { diagnostics, plan } = analyzeContext(text)
      expect(diagnostics.filter((diagnostic) => diagnostic.severity !== 'info')).toEqual([])
      expect(plan?.resources.length).toBeGreaterThan(0)
    },
  )
})
