import { expect, test } from 'vitest'
import type { BasicNeed } from './catalog.ts'
import { formatSkips, isAvoidable } from './skips.ts'

const lacking = (...missing: BasicNeed[]) => ({ missing, isSlow: false })
const SLOW = { ...lacking('postgres'), isSlow: true }

test('an ordinary user gets one command, and a line for what it cannot provide', () => {
  const skips = [lacking('namespaces', 'rsync'), lacking('rsync'), lacking('x64'), SLOW]
  expect(formatSkips(skips, 'npm test --', false)).toEqual([
    'Skipped for lack of: rsync (2), namespaces (1)',
    expect.stringContaining('installs Debian packages'),
    '  sudo env "PATH=$PATH" npm test -- --install',
    'Skipped 1 for lack of an x86-64 processor',
    'Slow tests left out: 1. To run them too: npm test -- --slow',
  ])
})

test('root in a container gets no command that would not help', () => {
  expect(formatSkips([lacking('namespaces')], 'npm test --', true)).toEqual([expect.stringContaining('privileged')])
})

test('a strict run may skip only what is optional or was not requested', () => {
  expect([lacking('rsync'), lacking('rsync', 'outside-data'), SLOW].map(isAvoidable)).toEqual([true, false, false])
})
