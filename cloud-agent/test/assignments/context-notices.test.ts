import { openContextNotices } from '@muster/cloud-agent/assignments/context-notices.ts'
import { expect, test } from 'vitest'

test('a notice about a context version survives a restart until it is withdrawn', () => {
  const entries = new Map<string, unknown>()
  const open = () =>
    openContextNotices({
      getEntry: (name) => entries.get(name),
      setEntry: (name, value) => void entries.set(name, value),
    })
  const deprecation = { reason: 'Old.' }
  const notices = open()
  expect(notices.apply([{ id: 'ctx_1', version: 2, deprecation }])).toBe(true)
  expect(notices.apply([{ id: 'ctx_1', version: 2, deprecation }])).toBe(false)
  const again = open()
  expect(again.of('ctx_1', 2)).toEqual({ deprecation })
  expect([again.of('ctx_1', 1), again.of(undefined, 2)]).toEqual([undefined, undefined])
  expect(again.apply([])).toBe(true)
  expect(open().of('ctx_1', 2)).toBeUndefined()
})
